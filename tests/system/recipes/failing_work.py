"""The FastAPI recipe with work that fails."""

import fastapi_app
import tenure


async def work(guard: tenure.Guard) -> None:
    raise RuntimeError(f"the work failed with token {guard.token}")


fastapi_app.work = work
app = fastapi_app.app
