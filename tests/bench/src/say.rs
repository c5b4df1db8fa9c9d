//! Output of the report and of progress.

use std::io::Write;

/// One line of the report, to standard output.
pub(crate) fn print(line: &str) {
    #[allow(clippy::print_stdout, reason = "this program prints tables")]
    {
        println!("{line}");
    }
}

/// One line of progress, to standard error.
pub(crate) fn note(line: &str) {
    // A closed standard error does not matter.
    let _ = writeln!(std::io::stderr(), "         {line}");
}

/// Seconds since 1970 as the time of day in the programs' logs.
pub(crate) fn clock(time: f64) -> String {
    let (minutes, seconds) = ((time / 60.0) as u64, time % 60.0);
    format!(
        "{:02}:{:02}:{seconds:06.3} UTC",
        minutes / 60 % 24,
        minutes % 60
    )
}
