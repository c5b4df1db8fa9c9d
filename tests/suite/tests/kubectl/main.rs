//! Runs the plugin beside the real kubectl, against a real API server on loopback. Both must accept
//! the same kubeconfigs and the same files. `installs` also runs kustomize and Helm.
#![cfg(test)]

mod files;
mod installs;
mod kubeconfigs;
mod oidc;
mod site;

use std::sync::Arc;

use libtest_mimic::{Arguments, Trial};

use crate::site::Site;

macro_rules! trials {
    ($($test:path),* $(,)?) => { [$((stringify!($test), $test as fn(&Site))),*] };
}

fn main() -> std::process::ExitCode {
    let tests = trials![
        files::check_agrees_with_the_api_server_and_the_reader,
        installs::rights_are_guarded_in_any_namespace_and_check_knows,
        installs::helm_installs_after_a_try_and_creates_policies_before_rights,
        kubeconfigs::the_server_is_verified_wherever_kubectl_verifies_it,
        kubeconfigs::files_are_merged_like_kubectls,
        kubeconfigs::the_proxy_is_kubectls,
        kubeconfigs::an_exec_plugin_runs_once,
        kubeconfigs::certificates_that_rustls_refuses_work,
        kubeconfigs::the_relay_is_private_and_ends_with_the_plugin,
        oidc::the_login_survives_the_plugin,
    ];
    let site = Arc::new(Site::start());
    let trials = tests.map(|(name, test)| {
        let site = Arc::clone(&site);
        Trial::test(name, move || {
            test(&site);
            Ok(())
        })
    });
    // The tests share the site's folder.
    let arguments = Arguments {
        test_threads: Some(1),
        ..Arguments::from_args()
    };
    libtest_mimic::run(&arguments, trials.into()).exit_code()
}
