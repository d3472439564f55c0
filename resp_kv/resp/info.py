"""Reading the text of INFO and CLUSTER INFO."""


def fields_of_info(text: str) -> dict[str, str]:
    """Return the values by name, as they were written."""
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
