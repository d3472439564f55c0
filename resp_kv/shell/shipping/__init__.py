"""Table transfers on a real node: their walks through the engine, their connections and their threads."""
