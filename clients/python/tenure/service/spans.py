"""Spans for OpenTelemetry. The package does not depend on it, and never imports it first: a
program that has not imported it has no tracer either."""

import contextlib
import functools
import sys
from typing import Any

_NO_SPAN = contextlib.nullcontext()


def span(name: str, lease: str) -> contextlib.AbstractContextManager[Any]:
    """Makes a span the current one. Its value is the span, or None without OpenTelemetry."""
    if (get_tracer := getattr(sys.modules.get("opentelemetry.trace"), "get_tracer", None)) is None:
        return _NO_SPAN
    started: contextlib.AbstractContextManager[Any] = _tracer(get_tracer).start_as_current_span(
        name, attributes={"tenure.lease": lease}
    )
    return started


# This tracer follows a provider that the program sets later.
@functools.cache
def _tracer(get_tracer: Any) -> Any:
    return get_tracer("tenure")
