"""Commands on replicas: where one runs, and what another node runs for us."""
