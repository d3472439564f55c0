"""Reading the text of INFO and CLUSTER INFO."""


def fields_of_info(text: str) -> dict[str, str]:
    """Return the values by name, as they were written."""
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


def pairs_in(value: str) -> dict[str, str]:
    """Return the parts of a value such as `keys=1,expires=0`."""
    return dict(pair.partition("=")[::2] for pair in value.split(","))
