//! Planted bugs, which the explorer must catch. Only this crate's own tests can enable one.

/// A wrong rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    OverrunIsLoss,
    LossesNotPaced,
    RestartsNotPaced,
    RevokeForgotten,
    ResumeRetries,
    RequestIdIgnored,
    NoSecondRegistration,
    PreviousTimeIgnored,
    LateCronSkips,
    RequestsNotOrdered,
    RequestExpiresDuringRun,
    DroppedRequestsHidden,
    OfferCountsAsTry,
    NoHeadStart,
    OffersNotPaced,
    SuccessRepeated,
    DroppedRepeatRuns,
    LateStandbyTries,
    CatchUpIgnored,
    LimitIgnored,
    PauseIgnored,
    NeverGivenUp,
    OverdueHidden,
}

#[cfg(test)]
thread_local! {
    pub(crate) static PLANTED: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

impl Bug {
    #[cfg(test)]
    pub(crate) fn is_planted(self) -> bool {
        PLANTED.get() == Some(self)
    }

    #[cfg(not(test))]
    pub(crate) fn is_planted(self) -> bool {
        false
    }
}
