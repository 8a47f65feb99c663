//! `Debug` output that keeps secrets.

/// Implements `Debug` without the instance. The instance proves that a call comes from the holder,
/// so it must not be logged.
macro_rules! debug_without_instance {
    ($($call:ident { $($field:ident),* })*) => {$(
        impl std::fmt::Debug for $call {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct(stringify!($call))$(.field(stringify!($field), &self.$field))*.finish_non_exhaustive()
            }
        }
    )*};
}

pub(crate) use debug_without_instance;
