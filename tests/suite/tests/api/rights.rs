//! The rights in `config/rbac` against the requests that the API server has seen: after each
//! test none may have been forbidden, and after all tests each right must have been used.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use libtest_mimic::Failed;
use serde_json::Value;

use crate::Outcome;

const ACCOUNTS: &str = "system:serviceaccount:ferrolb-system:ferrolb-";

/// Account, API group, resource with its subresource, and verb.
type Right = (String, String, String, String);

/// What the API server writes about requests of service accounts.
pub(crate) struct AuditLog {
    path: PathBuf,
    /// Up to where it was read.
    end: u64,
    used: BTreeSet<Right>,
}

impl AuditLog {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            end: 0,
            used: BTreeSet::new(),
        }
    }

    /// Reads on; fails if a request of the programs was forbidden since the last time.
    pub(crate) fn check(&mut self) -> Outcome {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.end))?;
        let mut lines = BufReader::new(file);
        let (mut line, mut forbidden) = (String::new(), BTreeSet::new());
        while lines.read_line(&mut line)? > 0 && line.ends_with('\n') {
            self.end += u64::try_from(line.len())?;
            let event: Value = serde_json::from_str(&line)?;
            line.clear();
            let Some(right) = right(&event) else {
                continue;
            };
            match event["annotations"]["authorization.k8s.io/decision"].as_str() {
                Some("allow") => self.used.insert(right),
                _ => forbidden.insert(right),
            };
        }
        // An API server that has just started answers before it has loaded its roles, and then
        // forbids what it allows at other times.
        let lacking: Vec<_> = forbidden.difference(&self.used).collect();
        if lacking.is_empty() {
            Ok(())
        } else {
            Err(format!("config/rbac lacks {lacking:?}").into())
        }
    }

    /// Fails if a right that is shipped was never used.
    pub(crate) fn every_right_was_used(&self, folder: &Path) -> Outcome {
        let shipped = shipped(folder)?;
        let unused: Vec<_> = shipped.difference(&self.used).collect();
        if unused.is_empty() && !shipped.is_empty() {
            Ok(())
        } else {
            Err(format!("config/rbac grants what no test uses: {unused:?}").into())
        }
    }
}

/// The right that a request of one of our programs needed.
fn right(event: &Value) -> Option<Right> {
    let account = event["user"]["username"].as_str()?.strip_prefix(ACCOUNTS)?;
    let object = event.get("objectRef")?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let subresource = match text(&object["subresource"]) {
        none if none.is_empty() => none,
        name => format!("/{name}"),
    };
    let resource = text(&object["resource"]) + &subresource;
    let group = text(&object["apiGroup"]);
    Some((account.to_owned(), group, resource, text(&event["verb"])))
}

/// The rights of controller and speaker, each once.
fn shipped(folder: &Path) -> Result<BTreeSet<Right>, Failed> {
    let mut rights = BTreeSet::new();
    for (account, file) in [
        ("controller", "controller.yaml"),
        ("controller", "failed-nodes.yaml"),
        ("controller", "crds.yaml"),
        ("speaker", "speaker.yaml"),
    ] {
        let text = std::fs::read_to_string(folder.join(file))?;
        let objects: Vec<Value> = serde_saphyr::from_multiple(&text)?;
        for rule in objects
            .iter()
            .filter_map(|object| object["rules"].as_array())
        {
            for rule in rule {
                let list = |field: &str| {
                    let values = rule[field].as_array().into_iter().flatten();
                    let values = values.filter_map(|value| value.as_str().map(str::to_owned));
                    values.collect::<Vec<_>>()
                };
                for group in list("apiGroups") {
                    for resource in list("resources") {
                        let all = list("verbs").into_iter();
                        rights.extend(all.map(|verb| {
                            (account.to_owned(), group.clone(), resource.clone(), verb)
                        }));
                    }
                }
            }
        }
    }
    Ok(rights)
}
