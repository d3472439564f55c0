class BriefWait:
    pause_ns: int
    served: int
    in_vain: int
    def allow(self, idle_ns: int) -> int: ...
