//! An earlier release of FerroLB, built once from its tag. Sources, programs and manifests are
//! kept below `target/releases`, in one folder for each commit and profile.

use std::path::{Path, PathBuf};

use ferrolb_image::product::Image;

use super::{cargo, checkout, lock, missing};
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, run};

/// The last commit of 0.8.0, which stores format 6.
pub const PREVIOUS_RELEASE: &str = "e0b14846c8df6c281b4cf3715f4ed664fd2d0d08";

/// A release that a lab can install.
#[derive(Debug, Clone)]
pub struct Release {
    /// Name and tag of its image, which no other version has.
    pub reference: String,
    /// The programs in that image.
    pub programs: Vec<PathBuf>,
    /// The folder of its manifests, for `kubectl apply -k`.
    pub manifests: PathBuf,
}

/// The release with this tag; the first time this builds it, which takes minutes.
pub fn release(tag: &str, progress: &dyn Progress) -> Result<Release, LabError> {
    missing::require(&["git"])?;
    let commit = format!("{tag}^{{commit}}");
    let commit = run::output(&mut git(["rev-parse", "--verify", &commit]))?;
    let commit = commit.trim();
    let all = checkout().join("target/releases");
    files::create_dir(&all)?;
    let _lock = lock(&all.join("lock"))?;
    let folder = all.join(commit).join(cargo::RELEASE_PROFILE);
    let (name, reference) = image(commit);
    let products = products(commit)?;
    let programs = products.iter();
    let release = Release {
        reference,
        programs: programs
            .map(|product| folder.join(product.name()))
            .collect(),
        manifests: folder.join("lab"),
    };
    // Written last, so that it shows that everything else is there.
    let manifest = release.manifests.join("kustomization.yaml");
    if !manifest.exists() {
        progress.step(&format!("building {tag}, which takes 4 to 8 minutes"));
        build(commit, &folder, &products, &release.programs, progress)?;
        files::write(&manifest, kustomization(&name, commit))?;
    }
    Ok(release)
}

/// The programs in a release's image. 0.1.0 has no forwarder.
fn products(commit: &str) -> Result<Vec<cargo::Product>, LabError> {
    let folders = run::output(&mut git(["ls-tree", "--name-only", commit]))?;
    let exists = |product: &&cargo::Product| {
        (folders.lines()).any(|folder| product.name().strip_prefix("ferrolb-") == Some(folder))
    };
    Ok(Image::Ferrolb
        .products()
        .iter()
        .filter(exists)
        .copied()
        .collect())
}

/// Name of the image in the manifests, and its reference for this commit: the versions in the
/// manifests of two releases can be the same.
fn image(commit: &str) -> (String, String) {
    let present = Image::Ferrolb.reference();
    let name = present.split(':').next().unwrap_or_default();
    (name.to_owned(), format!("{name}:{commit}"))
}

/// The release's own manifests with its image.
fn kustomization(name: &str, commit: &str) -> String {
    format!(
        "apiVersion: kustomize.config.k8s.io/v1beta1\n\
         kind: Kustomization\n\
         resources: [../source/deploy]\n\
         images: [{{name: \"{name}\", newTag: \"{commit}\"}}]\n"
    )
}

/// Builds the programs of a commit, and puts them where they are expected.
fn build(
    commit: &str,
    folder: &Path,
    products: &[cargo::Product],
    programs: &[PathBuf],
    progress: &dyn Progress,
) -> Result<(), LabError> {
    let (source, archive) = (folder.join("source"), folder.join("source.tar"));
    files::create_dir(&source)?;
    let mut pack = git(["archive", "--format=tar", "--output"]);
    run::output(pack.arg(&archive).arg(commit))?;
    let mut unpack = run::words("tar --extract --file");
    run::output(unpack.arg(&archive).arg("--directory").arg(&source))?;
    files::remove(&archive)?;
    let target = folder.join("target");

    let built = cargo::build_elsewhere(&source, &target, products, progress)?;
    for (from, to) in built.iter().zip(programs) {
        files::copy(from, to)?;
    }
    files::remove_dir(&target)
}

fn git<'a>(args: impl IntoIterator<Item = &'a str>) -> std::process::Command {
    let mut command = run::command("git", args);
    command.current_dir(checkout());
    command
}

#[cfg(test)]
mod tests {
    use super::{image, kustomization};

    #[test]
    fn the_image_of_a_release_is_not_that_of_this_version() {
        let (name, reference) = image("0123");
        assert_eq!(reference, "ferrolb.local/ferrolb:0123");
        // Without quotes, such a tag would be a number.
        assert!(kustomization(&name, "0123").contains("newTag: \"0123\""));
    }
}
