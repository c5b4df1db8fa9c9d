//! A thread with a runtime of its own, for tasks that must not wait for others: tokio
//! lets a task run until it waits, and the parsing of a long list never does.

use std::io;
use std::thread;

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// A thread with its own runtime. Dropping this value ends the thread and its tasks.
#[derive(Debug)]
pub struct OwnThread {
    handle: Handle,
    _until_dropped: oneshot::Sender<()>,
}

impl OwnThread {
    /// Starts a thread of this name (15 bytes at most are shown by Linux).
    ///
    /// # Errors
    /// When the system refuses a thread or what a runtime needs.
    pub fn start(name: &str) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let (sender, dropped) = oneshot::channel::<()>();
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(move || {
            // The channel only signals that the sender was dropped.
            let _ = runtime.block_on(dropped);
        })?;
        Ok(Self {
            handle,
            _until_dropped: sender,
        })
    }

    /// Where to spawn tasks for this thread.
    #[must_use]
    pub const fn handle(&self) -> &Handle {
        &self.handle
    }
}

/// How much less of a scarce processor a thread gets that gives way (nice(2)): a tenth.
const GIVES_WAY: i32 = 10;

/// Lowers the priority of this thread, and of the threads that it starts later.
///
/// # Errors
/// When the kernel refuses the change.
pub fn give_way() -> io::Result<()> {
    // On Linux this concerns the thread, not the process.
    Ok(rustix::process::setpriority_process(None, GIVES_WAY)?)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::{GIVES_WAY, OwnThread, give_way};
    use crate::tasks::Tasks;

    /// Longer than a busy machine delays a thread.
    const DEADLINE: Duration = Duration::from_secs(30);

    #[tokio::test]
    async fn its_tasks_and_timers_go_on_while_the_thread_of_others_is_busy() {
        let own = OwnThread::start("test").unwrap();
        let (sender, ticks) = mpsc::channel();
        let mut tasks = Tasks::default();
        tasks.spawn_on(own.handle(), "ticks", async move {
            for tick in 0..3 {
                tokio::time::sleep(Duration::from_millis(1)).await;
                sender.send(tick).unwrap();
            }
            Ok::<(), !>(())
        });
        // Blocks this runtime, as a long computation does.
        let seen: Vec<i32> = (0..3)
            .map(|_| ticks.recv_timeout(DEADLINE).unwrap())
            .collect();
        assert_eq!(seen, [0, 1, 2]);
    }

    #[test]
    fn a_thread_that_gives_way_leaves_the_others_alone() {
        let priority = || rustix::process::getpriority_process(None).unwrap();
        let before = priority();
        let its = std::thread::spawn(move || {
            give_way().unwrap();
            priority()
        });
        assert_eq!(its.join().unwrap(), GIVES_WAY);
        assert_eq!(priority(), before);
    }

    #[tokio::test]
    async fn a_task_that_ends_early_on_it_is_a_failure_of_all() {
        let own = OwnThread::start("test").unwrap();
        let cancel = tokio_util::sync::CancellationToken::new();
        let mut tasks = Tasks::default();
        let waiting = cancel.clone();
        tasks.spawn_infallible("worker", async move { waiting.cancelled().await });
        tasks.spawn_on(own.handle(), "engine", async { Ok::<(), !>(()) });
        let error = tasks.run(&cancel).await.unwrap_err();
        assert_eq!(error.to_string(), "task engine exited unexpectedly");
    }
}
