"""The files in which a node keeps the users beside the operator's, and their checks at a start."""
