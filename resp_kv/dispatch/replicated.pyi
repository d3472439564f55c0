from resp_kv.dispatch.dispatcher import Dispatcher
from resp_kv.routing.router import Router
from resp_kv.routing.unformed import Unformed

class ClusterDispatcher(Dispatcher):
    def __init__(self, router: Router | Unformed) -> None: ...
    @property
    def router(self) -> Router | Unformed: ...
