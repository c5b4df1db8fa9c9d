//! FerroLB in the lab, installed as a user installs it: images imported into each node,
//! `kubectl create -k config/crd` and `kubectl apply -k deploy`.

use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use ferrolb_image::ImageSpec;
use ferrolb_image::product::Image;

use crate::cluster::node::PAUSE_IMAGE;
use crate::cluster::{control_plane, node};
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, run, wait};
use crate::options::Options;
use crate::tools::{self, Product, Tools};

pub(crate) const NAMESPACE: &str = "ferrolb-system";
pub(crate) const SPEAKERS: &str = "daemonset/ferrolb-speaker";
const WORKLOADS: [&str; 2] = ["deployment/ferrolb-controller", SPEAKERS];
/// How long a rollout may take on a loaded machine.
pub(crate) const ROLLOUT: Duration = Duration::from_secs(180);

/// The images of this workspace that a lab needs.
fn images(bare: bool) -> &'static [Image] {
    if bare {
        &[Image::Echo]
    } else {
        &[Image::Ferrolb, Image::Echo]
    }
}

/// Builds the programs in these images.
pub(crate) fn build_programs(
    bare: bool,
    progress: &dyn Progress,
) -> Result<Vec<PathBuf>, LabError> {
    let products = images(bare).iter().flat_map(|image| image.products());
    let products: Vec<Product> = products.copied().collect();
    let programs = tools::build(&products, progress)?;
    if !bare && !tools::IS_STATIC {
        tools::build_plugin(progress)?;
    }
    Ok(programs)
}

/// Makes the images of these programs, and that of the pods' sandboxes.
pub(crate) fn make_images(bare: bool, programs: &[PathBuf]) -> Result<(), LabError> {
    let pause = Tools::standard().program("pause");
    let pause = ImageSpec::of_programs(PAUSE_IMAGE, [pause]);
    assemble(&pause, &archive("pause"))?;
    let mut programs = programs.iter().cloned();
    for image in images(bare) {
        let own = programs.by_ref().take(image.products().len());
        let spec = stripped_spec(*image, own)?;
        let archive = archive(image.name());
        let stamp = archive.with_extension("stamp");
        if !archive.exists() {
            files::remove(&stamp)?;
        }
        // The running program decides the image's settings.
        let mut inputs = vec![Path::new("/proc/self/exe")];
        inputs.extend(spec.files.iter().map(|(file, _)| file.as_path()));
        files::unless_current(&stamp, &inputs, || assemble(&spec, &archive))?;
    }
    Ok(())
}

/// An image of these programs and their libraries.
pub(crate) fn stripped_spec(
    image: Image,
    programs: impl IntoIterator<Item = PathBuf>,
) -> Result<ImageSpec, LabError> {
    let programs = programs.into_iter().map(|program| strip(&program));
    let mut spec = image.spec(programs.collect::<Result<Vec<_>, _>>()?);
    if !tools::IS_STATIC {
        spec.files.extend(tools::libraries_of(&spec.files)?);
    }
    Ok(spec)
}

/// Copies a program without its symbols, which are more than half of a debug build.
fn strip(program: &Path) -> Result<PathBuf, LabError> {
    let folder = program.with_file_name("stripped");
    files::create_dir(&folder)?;
    let _lock = tools::lock(&folder.join("lock"))?;
    let copy = folder.join(program.file_name().unwrap_or_default());
    files::unless_current(&copy.with_extension("stamp"), &[program], || {
        run::output(run::command("strip", [program]).arg("-o").arg(&copy)).map(drop)
    })?;
    Ok(copy)
}

/// The archive from which all labs copy.
fn archive(name: &str) -> PathBuf {
    Tools::standard().images().join(format!("{name}.tar"))
}

fn assemble(spec: &ImageSpec, archive: &Path) -> Result<(), LabError> {
    let built = ferrolb_image::build(spec, archive);
    built.map(drop).map_err(|source| LabError::Image {
        reference: spec.reference.clone(),
        source,
    })
}

/// Copies the archives into the lab's directory, from which nodes import them.
pub(crate) fn copy_images(dirs: &Dirs) -> Result<(), LabError> {
    let images = Tools::standard().images();
    for name in files::list(&images)? {
        if name.ends_with(".tar") {
            files::copy(&images.join(&name), &dirs.file("images").join(&name))?;
        }
    }
    Ok(())
}

/// Builds FerroLB's images and imports them into a running cluster.
pub(crate) fn load_images(
    dirs: &Dirs,
    options: &Options,
    progress: &dyn Progress,
) -> Result<(), LabError> {
    make_images(false, &build_programs(false, progress)?)?;
    import(dirs, options)
}

/// Installs FerroLB in a cluster whose nodes have the images.
pub(crate) fn install(dirs: &Dirs, progress: &dyn Progress) -> Result<(), LabError> {
    progress.step("kubectl apply -k deploy");
    create_crds(dirs)?;
    apply(dirs)?;
    apply_sample_pool(dirs)
}

/// Builds and imports the images, applies the manifests and restarts every pod.
pub(crate) fn reload(
    dirs: &Dirs,
    options: &Options,
    progress: &dyn Progress,
) -> Result<(), LabError> {
    if options.bare {
        return Err(LabError::WithoutFerrolb);
    }
    load_images(dirs, options, progress)?;
    progress.step("rolling out FerroLB");
    apply(dirs)?;
    for workload in WORKLOADS {
        run::output(
            control_plane::kubectl(dirs).args(["-n", NAMESPACE, "rollout", "restart", workload]),
        )?;
    }
    wait(dirs)
}

/// Imports the images of the last build into a running cluster.
pub(crate) fn import(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    copy_images(dirs)?;
    import_copied(dirs, options)
}

/// Makes an image of some programs and imports it into a running cluster.
pub(crate) fn add_image(
    dirs: &Dirs,
    options: &Options,
    reference: &str,
    programs: impl IntoIterator<Item = PathBuf>,
) -> Result<(), LabError> {
    let spec = ImageSpec::of_programs(reference, programs);
    add_images(dirs, options, &[spec])
}

/// Makes images and imports them into a running cluster.
pub(crate) fn add_images(
    dirs: &Dirs,
    options: &Options,
    specs: &[ImageSpec],
) -> Result<(), LabError> {
    for spec in specs {
        let name = spec.reference.replace(['/', ':'], "-") + ".tar";
        assemble(spec, &dirs.file("images").join(&name))?;
    }
    import_copied(dirs, options)
}

/// Imports the new archives into every running node; the others import them when they
/// are powered on.
fn import_copied(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    let import = |number| {
        let ctr = || node::exec(dirs, number, ["ctr"]);
        node::images::import(&dirs.file("images"), &dirs.node(number), ctr)
    };
    std::thread::scope(|scope| {
        let running = (1..=options.nodes).filter(|number| node::is_on(dirs, *number));
        let threads = Vec::from_iter(running.map(|number| scope.spawn(move || import(number))));
        threads.into_iter().try_for_each(|thread| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    })
}

/// Creates MetalLB's CRDs unless they exist.
fn create_crds(dirs: &Dirs) -> Result<(), LabError> {
    let crds = tools::checkout().join("config/crd");
    let get = [
        "get",
        "crd",
        "servicel2statuses.metallb.io",
        "--ignore-not-found",
        "-oname",
    ];
    if run::output(control_plane::kubectl(dirs).args(get))?
        .trim()
        .is_empty()
    {
        run::output(
            control_plane::kubectl(dirs)
                .args(["create", "-k"])
                .arg(crds),
        )?;
    }
    Ok(())
}

/// Applies the sample pool unless pools are configured.
fn apply_sample_pool(dirs: &Dirs) -> Result<(), LabError> {
    let pool = tools::checkout().join("config/samples/pool.yaml");
    let get = [
        "-n",
        NAMESPACE,
        "get",
        "configmap",
        "ferrolb",
        "--ignore-not-found",
        "-oname",
    ];
    if run::output(control_plane::kubectl(dirs).args(get))?
        .trim()
        .is_empty()
    {
        run::output(
            control_plane::kubectl(dirs)
                .arg("apply")
                .arg("-f")
                .arg(pool),
        )?;
    }
    Ok(())
}

fn apply(dirs: &Dirs) -> Result<(), LabError> {
    let manifests = tools::checkout().join("deploy").display().to_string();
    run::output(control_plane::kubectl(dirs).args(["apply", "-k", &manifests]))?;
    Ok(())
}

/// Waits until every pod of FerroLB is ready.
pub(crate) fn wait(dirs: &Dirs) -> Result<(), LabError> {
    wait_guarded(dirs, ROLLOUT, || Ok(()))
}

/// Like [`wait()`], with a deadline for each workload. An error of `guard` ends the wait within seconds.
pub(crate) fn wait_guarded(
    dirs: &Dirs,
    deadline: Duration,
    guard: impl Fn() -> Result<(), LabError>,
) -> Result<(), LabError> {
    WORKLOADS.iter().try_for_each(|workload| {
        wait::guarded(workload, deadline, &guard, || check_rollout(dirs, workload))
    })
}

/// Waits until a workload is rolled out.
pub(crate) fn rolled_out(dirs: &Dirs, workload: &str) -> Result<(), LabError> {
    wait::until(workload, ROLLOUT, || check_rollout(dirs, workload))
}

/// Watches a rollout for a second. Kubernetes counts the available speakers only every `minReadySeconds`, and so
/// often waits twice that time. A changed annotation makes it count at once.
fn check_rollout(dirs: &Dirs, workload: &str) -> Result<(), String> {
    let kubectl = |args: &[&str]| {
        let mut command = control_plane::kubectl(dirs);
        run::output(command.args(["-n", NAMESPACE]).args(args)).map_err(|error| error.sentence())
    };
    let timeout = wait::timeout_flag(1).map_err(|error| error.sentence())?;
    let status = kubectl(&["rollout", "status", workload, &timeout]);
    if status.is_err() && workload == SPEAKERS {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        let annotation = format!("ferrolb.local/counted={now}");
        kubectl(&["annotate", "--overwrite", workload, &annotation])?;
    }
    status.map(drop)
}
