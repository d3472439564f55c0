"""The Sentinel port, and the heartbeats behind its answers: resp_kv/sentinel with sockets and timers."""
