KEPT: int
