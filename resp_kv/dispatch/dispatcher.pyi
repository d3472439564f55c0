from typing import Any

class Dispatcher:
    def new_pipeline(self, client: Any) -> Any: ...
