//! `cargo lab demo ingress`: the whole way of a request. A client asks its DNS server for two
//! sites, reaches one proxy at the external IP of its Service, and keeps reaching both sites while
//! the node that announces the IP is cut off. The manifests are the
//! shipped example.

mod dns;

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use ferrolb_image::ImageSpec;
use serde_json::json;

use super::StepError;
use super::printer::Printer;
use super::steps::{disconnect, summary};
use crate::clients::observe;
use crate::clients::probe::{Probe, Responder, Silence, Target};
use crate::cluster::ferrolb;
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{run, wait};
use crate::lab::Lab;
use crate::scenarios::forwarding;
use crate::tools::{self, Need, Tools};

/// The folder of the example.
const EXAMPLE: &str = "deploy/examples/ingress";
/// The namespace of the sites and their proxy.
pub const NAMESPACE: &str = "sites";
/// The proxy's workload and Service.
const PROXY: &str = "traefik";
/// The host names. The first part of each is the name of the site's workload.
pub const SITES: [&str; 2] = ["shop.example.test", "wiki.example.test"];
/// How long to wait for an answer before the demo fails.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Builds and downloads the programs, which takes minutes the first time.
pub(super) fn prepare(progress: &dyn Progress) -> Result<(), LabError> {
    Tools::standard().ensure(Need::Traefik, progress)?;
    Tools::standard().ensure(Need::ExternalDns, progress)
}

/// Runs all steps. Nothing is removed, for the case that the lab stays up.
pub(super) fn run(lab: &Lab, stays: bool, out: &mut Printer<'_>) -> Result<(), StepError> {
    let ip = sites(lab, out)?;
    names(lab, ip, out)?;
    out.step("Open both sites by name from a client on the LAN")?;
    open_all(lab, out)?;
    let silences = failure(lab, ip, out)?;
    out.step("What the client noticed")?;
    for (site, silence) in SITES.iter().zip(&silences) {
        out.text(&format!("{site} at {ip}: {}", summary(silence)))?;
    }
    out.step("What to try next")?;
    Ok(out.text(&next(ip, stays))?)
}

/// Commands for a lab that stays up, or how to get one.
fn next(ip: Ipv4Addr, stays: bool) -> String {
    let host = SITES[0];
    let commands = if stays {
        format!(
            "cargo lab exec client -- curl --header 'Host: {host}' http://{ip}/\n\
             cargo lab kubectl get pods,services -n {NAMESPACE} -o wide\n\
             cargo lab kubectl logs -n external-dns deployment/external-dns\n\
             make down"
        )
    } else {
        "make demo-ingress KEEP=1    # leaves the cluster and both sites running".to_owned()
    };
    format!("{commands}\nThe manifests are in {EXAMPLE}, with a README.")
}

fn sites(lab: &Lab, out: &mut Printer<'_>) -> Result<Ipv4Addr, StepError> {
    out.step("Create two sites with an Ingress each, and Traefik with an external IP")?;
    load_image(lab, PROXY)?;
    apply(lab, "sites.yaml", out)?;
    apply(lab, "proxy.yaml", out)?;
    let mut workloads = SITES.into_iter().map(name).chain([PROXY]);
    workloads.try_for_each(|workload| wait_for(lab, workload))?;
    let ip = observe::wait_for_ip(lab, NAMESPACE, PROXY)?;
    out.command(&format!("kubectl -n {NAMESPACE} get service {PROXY}"))?;
    out.text(&lab.kubectl(["-n", NAMESPACE, "get", "service", PROXY])?)?;
    Ok(ip)
}

fn names(lab: &Lab, ip: Ipv4Addr, out: &mut Printer<'_>) -> Result<(), StepError> {
    out.step("Let ExternalDNS publish the sites' names on the DNS server of the LAN (BIND)")?;
    let zone = example("example.test.zone");
    let secret = dns::start(lab, &example("zone.conf"), &zone)?;
    share_key(lab, &secret)?;
    load_image(lab, "external-dns")?;
    apply(lab, "external-dns.yaml", out)?;
    for site in SITES {
        let answer = dns::wait_for(lab, site, ip)?;
        out.command(&format!("getent hosts {site}"))?;
        out.text(&answer)?;
    }
    Ok(())
}

/// Requests both sites while the announcing node has no link.
fn failure(lab: &Lab, ip: Ipv4Addr, out: &mut Printer<'_>) -> Result<Vec<Silence>, StepError> {
    out.step(
        "Disconnect the node that announces the IP while the client keeps opening both sites",
    )?;
    let owner = observe::wait_for_one_owner(lab, ip, TIMEOUT)?;
    forwarding::expect_ready_for_pauses(lab)?;
    let probes = SITES.into_iter().map(|site| probe(lab, ip, site));
    let probes = probes.collect::<Result<Vec<_>, _>>()?;
    let silences = disconnect(lab, (ip, NAMESPACE), owner, out).and_then(|_| {
        open_all(lab, out)?;
        let silences = probes.into_iter().map(Probe::finish);
        Ok(silences.collect::<Result<Vec<_>, _>>()?)
    });
    // The first failure is reported, not one that may follow from it.
    let healed = lab.heal(owner);
    let silences = silences?;
    healed?;
    Ok(silences)
}

/// Starts requests for a site, and waits for its first answer.
fn probe(lab: &Lab, ip: Ipv4Addr, site: &'static str) -> Result<Probe, StepError> {
    let target = Target {
        host: Some(site),
        ..Target::http((ip, 80))
    };
    let probe = Probe::start(&lab.client_namespace(), target)?;
    let what = format!("an answer of {site} at {ip}");
    probe.expect(&what, TIMEOUT, |by| is_of(by, site))?;
    Ok(probe)
}

fn open_all(lab: &Lab, out: &mut Printer<'_>) -> Result<(), StepError> {
    for site in SITES {
        let by = open(lab, site)?;
        out.command(&format!("curl http://{site}/"))?;
        out.text(&format!("pod={} node={}", by.pod, by.node))?;
    }
    Ok(())
}

/// Opens a site by its name, as a browser does.
fn open(lab: &Lab, site: &str) -> Result<Responder, LabError> {
    let url = format!("http://{site}/");
    let curl = observe::curl_command(&url);
    wait::until(&format!("an answer of {url}"), TIMEOUT, || {
        let answer = dns::on_client(lab, &curl).map_err(|error| error.sentence())?;
        let by = Responder::parse(&answer).filter(|by| is_of(by, site));
        by.ok_or(answer)
    })
}

/// Whether a pod belongs to a site.
fn is_of(by: &Responder, site: &str) -> bool {
    by.pod.split('-').next() == Some(name(site))
}

/// The name of a site's workload.
fn name(site: &str) -> &str {
    site.split('.').next().unwrap_or(site)
}

/// The image of one of the lab's tools, as the manifests name it.
fn image(program: &str) -> String {
    format!("ferrolb.local/{program}:1")
}

/// Makes the image of one of the lab's tools, and imports it into every node.
pub fn load_image(lab: &Lab, program: &str) -> Result<(), LabError> {
    let mut spec = ImageSpec::of_programs(&image(program), [Tools::standard().program(program)]);
    // A Go program needs at most the loader and the C library, as the shell does. ldd does not show that
    // conda-forge's Traefik needs the loader.
    let shell = (tools::installed_file("sh")?, String::new());
    spec.files.extend(tools::libraries_of(&[shell])?);
    ferrolb::add_images(lab.dirs(), &lab.options()?, &[spec])
}

/// Gives ExternalDNS the key of the DNS server.
fn share_key(lab: &Lab, secret: &str) -> Result<(), LabError> {
    let namespace = "external-dns";
    let objects = json!({ "apiVersion": "v1", "kind": "List", "items": [
        { "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace } },
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": "dns-key", "namespace": namespace },
            "stringData": { "secret": secret },
        },
    ]});
    let mut apply = lab.kubectl_command();
    run::with_input(apply.args(["apply", "-f", "-"]), &objects.to_string())?;
    Ok(())
}

fn apply(lab: &Lab, manifest: &str, out: &mut Printer<'_>) -> Result<(), StepError> {
    out.command(&format!("kubectl apply -f {EXAMPLE}/{manifest}"))?;
    let file = example(manifest).display().to_string();
    Ok(out.text(&lab.kubectl(["apply", "-f", &file])?)?)
}

/// Waits until every node has a ready pod of a workload.
fn wait_for(lab: &Lab, workload: &str) -> Result<(), LabError> {
    let workload = format!("daemonset/{workload}");
    let arguments = [
        "-n",
        NAMESPACE,
        "rollout",
        "status",
        &workload,
        "--timeout=90s",
    ];
    lab.kubectl(arguments)?;
    Ok(())
}

/// A file of the example.
#[must_use]
pub fn example(name: &str) -> PathBuf {
    tools::checkout().join(EXAMPLE).join(name)
}

#[cfg(test)]
mod tests {
    use ferrolb_image::product::Image;

    use super::*;
    use crate::host::files;

    #[test]
    fn the_lab_has_every_image_and_name_of_the_example() {
        let echo = Image::Echo.reference();
        let images = [&*image(PROXY), &image("external-dns"), &echo];
        let mut all = String::new();
        for manifest in ["sites.yaml", "proxy.yaml", "external-dns.yaml"] {
            all += &files::read(&example(manifest)).unwrap();
        }
        let named = all
            .lines()
            .filter_map(|line| line.trim().strip_prefix("image: "));
        let named: Vec<_> = named.collect();
        assert!(
            named.len() == 4 && named.iter().all(|image| images.contains(image)),
            "{named:?}"
        );
        assert!(
            SITES
                .iter()
                .all(|site| all.contains(&format!("host: {site}\n")))
        );
        assert!(all.contains(&format!("--rfc2136-host={}\n", dns::ADDRESS)));
    }
}
