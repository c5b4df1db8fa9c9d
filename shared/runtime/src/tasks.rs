//! Supervised tasks: each has a name, and one that exits before shutdown stops
//! the program instead of dying unnoticed.

use std::error::Error;
use std::future::Future;
use std::time::Duration;

use thiserror::Error;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use ferrolb_core::text::Chain;

/// How long the tasks may take to end after `done`.
const ENDING: Duration = Duration::from_millis(800);

/// A task ended that should have run until shutdown.
#[derive(Debug, Error)]
pub enum TaskError {
    #[error("task {name} failed: {reason}")]
    Failed { name: &'static str, reason: String },
    /// The task returned without an error before shutdown.
    #[error("task {name} exited unexpectedly")]
    Ended { name: &'static str },
    #[error("a task panicked")]
    Panicked(#[source] tokio::task::JoinError),
}

/// A set of named tasks that live and die together.
#[derive(Debug, Default)]
pub struct Tasks {
    set: JoinSet<(&'static str, Result<(), String>)>,
    /// Fires when the program no longer needs the tasks.
    done: CancellationToken,
}

impl Tasks {
    pub fn spawn<F, E>(&mut self, name: &'static str, task: F)
    where
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: Error,
    {
        self.spawn_on(&Handle::current(), name, task);
    }

    /// Starts a task on another runtime, such as that of an
    /// [`OwnThread`](crate::thread::OwnThread).
    pub fn spawn_on<F, E>(&mut self, runtime: &Handle, name: &'static str, task: F)
    where
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: Error,
    {
        let named = async move {
            let outcome = task.await;
            (name, outcome.map_err(|error| Chain(&error).to_string()))
        };
        self.set.spawn_on(named, runtime);
    }

    /// Starts a task that cannot fail.
    pub fn spawn_infallible<F>(&mut self, name: &'static str, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn(name, async move {
            task.await;
            Ok::<(), !>(())
        });
    }

    /// Starts a task that runs until it is dropped, and drops it when `cancel` fires.
    pub fn spawn_until<F>(&mut self, name: &'static str, cancel: &CancellationToken, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let task = cancel.clone().run_until_cancelled_owned(task);
        self.spawn_infallible(name, async { task.await.unwrap_or_default() });
    }

    /// After `done`, a hanging task delays the exit only briefly, for example with a request to an API
    /// server that is down.
    pub fn abandon_after(&mut self, done: CancellationToken) {
        self.done = done;
    }

    /// Waits until `cancel` fires and every task has ended, or until a task
    /// ends by itself; then the rest is cancelled, awaited, and the cause returned.
    ///
    /// # Errors
    /// The first task that failed, panicked, or ended early.
    pub async fn run(mut self, cancel: &CancellationToken) -> Result<(), TaskError> {
        let mut first = Ok(());
        let done = self.done.clone();
        let late = async {
            done.cancelled().await;
            tokio::time::sleep(ENDING).await;
        };
        tokio::pin!(late);
        loop {
            let joined = tokio::select! {
                joined = self.set.join_next() => joined,
                () = &mut late => None,
            };
            let Some(joined) = joined else {
                return first;
            };
            let outcome = judge(joined, cancel.is_cancelled());
            if outcome.is_err() {
                cancel.cancel();
            }
            first = first.and(outcome);
        }
    }
}

type Joined = Result<(&'static str, Result<(), String>), tokio::task::JoinError>;

fn judge(joined: Joined, stopping: bool) -> Result<(), TaskError> {
    match joined {
        Err(panic) => Err(TaskError::Panicked(panic)),
        Ok((name, Err(reason))) => Err(TaskError::Failed { name, reason }),
        Ok((_, Ok(()))) if stopping => Ok(()),
        Ok((name, Ok(()))) => Err(TaskError::Ended { name }),
    }
}

#[cfg(test)]
mod tests {

    use tokio::time::{Instant, sleep};
    use tokio_util::sync::CancellationToken;

    use super::{ENDING, TaskError, Tasks};

    async fn until(token: CancellationToken) -> Result<(), !> {
        token.cancelled().await;
        Ok(())
    }

    #[tokio::test]
    async fn succeeds_when_cancelled() {
        let cancel = CancellationToken::new();
        let mut tasks = Tasks::default();
        tasks.spawn("worker", until(cancel.clone()));
        cancel.cancel();
        assert!(tasks.run(&cancel).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn what_others_depend_on_is_waited_for_and_what_hangs_after_that_is_not() {
        let (cancel, done) = (CancellationToken::new(), CancellationToken::new());
        let mut tasks = Tasks::default();
        tasks.abandon_after(done.clone());
        tasks.spawn_infallible("hand-over", async move {
            sleep(ENDING * 9).await;
            done.cancel();
        });
        tasks.spawn_infallible("hangs", std::future::pending());
        cancel.cancel();
        let start = Instant::now();
        assert!(tasks.run(&cancel).await.is_ok());
        assert_eq!(start.elapsed().as_millis(), (ENDING * 10).as_millis());
    }

    #[tokio::test]
    async fn one_failing_task_stops_the_others_and_is_named() {
        let cancel = CancellationToken::new();
        let mut tasks = Tasks::default();
        tasks.spawn("worker", until(cancel.clone()));
        tasks.spawn("watch", async { Err(std::fmt::Error) });
        let error = tasks.run(&cancel).await.unwrap_err();
        assert!(matches!(error, TaskError::Failed { name: "watch", .. }));
    }

    #[tokio::test]
    async fn a_task_that_ends_early_is_a_failure() {
        let cancel = CancellationToken::new();
        let mut tasks = Tasks::default();
        tasks.spawn("watch", async { Ok::<(), !>(()) });
        let error = tasks.run(&cancel).await.unwrap_err();
        assert!(matches!(error, TaskError::Ended { name: "watch" }));
    }
}
