from typing import Any

class Running:
    current_client: Any
