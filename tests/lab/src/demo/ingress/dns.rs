//! The DNS server of the LAN, which runs where a small network has it: at the router's address.
//! And the client's resolver, which asks this server.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use crate::error::LabError;
use crate::host::{files, wait};
use crate::lab::Lab;
use crate::processes::spawn::{self, SpawnOrder};
use crate::processes::{cgroup_records, procs};
use crate::{plan, tools};

/// The address of the server.
pub(super) const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, plan::GATEWAY);
/// The name of its program, process and log.
const SERVER: &str = "named";
/// A name that the zone has from the start.
const OWN_NAME: &str = "ns.example.test";
/// How long the server may take to start, and a name to be published.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts the server unless it runs, and returns the secret of the key for updates. `zone_conf` is
/// a part of its configuration that names the zone and the key's rights, `zone` the first records.
pub(super) fn start(lab: &Lab, zone_conf: &Path, zone: &Path) -> Result<String, LabError> {
    let dirs = lab.dirs();
    let folder = dirs.file("dns");
    let secret = secret(&folder.join("secret"))?;
    if procs::alive(dirs, SERVER).is_none() {
        files::write(
            &folder.join("named.conf"),
            configuration(&secret, zone_conf),
        )?;
        files::write(
            &folder.join("resolv.conf"),
            format!("nameserver {ADDRESS}\noptions timeout:1\n"),
        )?;
        // Otherwise the client may ask the host's systemd-resolved.
        files::write(&folder.join("nsswitch.conf"), "hosts: dns\n")?;
        // The server keeps its changes in a journal beside the file, so both must fit.
        if let Some(name) = zone.file_name().filter(|name| !folder.join(name).exists()) {
            files::copy(zone, &folder.join(name))?;
        }
        let order = SpawnOrder {
            group: cgroup_records::create(dirs, SERVER)?,
            netns: Some(lab.lan_namespace()),
            log: dirs.log(SERVER),
            argv: command(&folder),
        };
        spawn::start(dirs, SERVER, &order)?;
    }
    wait_for(lab, OWN_NAME, ADDRESS)?;
    Ok(secret)
}

/// The secret of the key, which is made once. Hexadecimal digits are valid Base64, too.
fn secret(file: &Path) -> Result<String, LabError> {
    if let Some(secret) = files::read_if_there(file)? {
        return Ok(secret);
    }
    let secret = files::random_hex(32)?;
    files::write(file, &secret)?;
    Ok(secret)
}

fn configuration(secret: &str, zone_conf: &Path) -> String {
    format!(
        "options {{ listen-on {{ {ADDRESS}; }}; listen-on-v6 {{ none; }};\n\
         recursion no; dnssec-validation no; }};\n\
         controls {{ }};\n\
         key \"external-dns\" {{ algorithm hmac-sha256; secret \"{secret}\"; }};\n\
         include \"{}\";\n",
        zone_conf.display()
    )
}

/// The command line. The server has a `/run` of its own, since another may run on this machine.
fn command(folder: &Path) -> Vec<String> {
    let script = r#"cd "$0" && mount -t tmpfs tmpfs /run && exec "$@""#;
    let mut argv = ["unshare", "--mount", "sh", "-c", script]
        .map(str::to_owned)
        .to_vec();
    argv.push(folder.display().to_string());
    argv.extend(tools::unpacked(SERVER));
    argv.extend(["-g", "-c", "named.conf"].map(str::to_owned));
    argv
}

/// Waits until the client finds a name at this address, and returns what its resolver says.
pub(super) fn wait_for(lab: &Lab, name: &str, ip: Ipv4Addr) -> Result<String, LabError> {
    let what = format!(
        "{name} to have the address {ip} (see {} and `cargo lab kubectl logs -n external-dns \
         deployment/external-dns`)",
        lab.dirs().log(SERVER).display()
    );
    let ip = ip.to_string();
    wait::until(&what, TIMEOUT, || {
        let answer = on_client(lab, &["getent", "hosts", name]);
        let answer = answer.map_err(|error| error.sentence())?;
        let is_there = answer.split_whitespace().next() == Some(ip.as_str());
        if is_there { Ok(answer) } else { Err(answer) }
    })
}

/// Runs a command on the client, with the resolver that asks the server.
pub(super) fn on_client(lab: &Lab, argv: &[&str]) -> Result<String, LabError> {
    let resolver = lab.dirs().file("dns").display().to_string();
    let script = r#"for file in resolv.conf nsswitch.conf; do mount --bind "$0/$file" "/etc/$file" || exit; done; exec "$@""#;
    let wrapper = ["unshare", "--mount", "sh", "-c", script, &resolver];
    lab.client(wrapper.iter().chain(argv))
}
