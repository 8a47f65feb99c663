"""The FastAPI recipe with work that fails."""

import fastapi_app
import tenure

service = fastapi_app.service = tenure.Service("billing")
app = fastapi_app.app


@service.leader("leader")
async def work(guard: tenure.sync.Guard) -> None:
    raise RuntimeError(f"the work failed with token {guard.token}")
