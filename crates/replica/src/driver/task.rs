//! Runs the driver as a task.

use std::sync::Arc;

use openraft_rt::AsyncRuntime;

use super::Driver;
use crate::engine::Engine;
use crate::shared::Shared;

/// The task of a running driver.
pub(crate) struct DriverTask<R: AsyncRuntime> {
    shared: Arc<Shared>,
    /// `None` once the task has ended.
    task: Option<R::JoinHandle<()>>,
}

impl<R: AsyncRuntime> DriverTask<R> {
    pub(crate) fn spawn<E: Engine>(driver: Driver<E>) -> DriverTask<R> {
        DriverTask { shared: Arc::clone(&driver.shared), task: Some(R::spawn(driver.run::<R>())) }
    }

    /// Waits until the driver ends, and returns the fatal error if there was one. Cancel safe.
    pub(crate) async fn ended(&mut self) -> Option<String> {
        if let Some(task) = &mut self.task {
            if let Err(error) = task.await {
                tracing::error!(%error, "the driver task failed");
            }
            self.task = None;
        }
        self.shared.why_ended()
    }
}
