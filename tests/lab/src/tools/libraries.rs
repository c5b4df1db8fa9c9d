//! Dynamically linked programs in images: the shared libraries and the loader that they need.

use std::path::PathBuf;

use super::missing;
use crate::error::LabError;
use crate::host::run;

pub(crate) fn installed_file(program: &str) -> Result<PathBuf, LabError> {
    missing::on_path(program).ok_or_else(|| LabError::MissingPrograms(vec![program.to_owned()]))
}

/// What these programs need at run time, each file once and with its place in an image.
pub(crate) fn libraries_of(
    programs: &[(PathBuf, String)],
) -> Result<Vec<(PathBuf, String)>, LabError> {
    let mut files = Vec::new();
    for (program, _) in programs {
        let listed = run::output(&mut run::command("ldd", [program]))?;
        files.extend(libraries(&listed)?);
    }
    files.sort();
    files.dedup();
    Ok(files)
}

/// The files in the output of ldd. The loader must be where the program names it; it searches
/// `/usr/lib` for the others.
fn libraries(listed: &str) -> Result<Vec<(PathBuf, String)>, LabError> {
    let mut found = Vec::new();
    for line in listed.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            [_, "=>", "not", ..] => {
                return Err(LabError::UnexpectedAnswer {
                    origin: "ldd".to_owned(),
                    answer: line.trim().to_owned(),
                });
            }
            [name, "=>", file, ..] => found.push((PathBuf::from(file), format!("/usr/lib/{name}"))),
            [loader, ..] if loader.starts_with('/') => {
                found.push((PathBuf::from(loader), (*loader).to_owned()));
            }
            // Without a file: a part of the kernel.
            _ => {}
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_gets_the_libraries_and_the_loader_where_the_program_looks_for_them() {
        let listed = "\tlinux-vdso.so.1 (0x00007ffc)\n\
            \tlibssl.so.3 => /lib/x86_64-linux-gnu/libssl.so.3 (0x00007f1c)\n\
            \t/lib64/ld-linux-x86-64.so.2 (0x00007f1d)\n";
        let place = |file: &str, place: &str| (PathBuf::from(file), place.to_owned());
        let expected = [
            place("/lib/x86_64-linux-gnu/libssl.so.3", "/usr/lib/libssl.so.3"),
            place("/lib64/ld-linux-x86-64.so.2", "/lib64/ld-linux-x86-64.so.2"),
        ];
        assert_eq!(libraries(listed).unwrap(), expected);
    }

    #[test]
    fn a_missing_library_is_an_error_that_names_it() {
        let error = libraries("\tliblua5.3.so.0 => not found\n").unwrap_err();
        assert!(error.to_string().contains("liblua5.3.so.0"), "{error}");
    }
}
