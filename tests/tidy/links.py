"""The links in a page, the pages that any other file names, and whether they lead somewhere."""

import re
from functools import cache

FENCED = re.compile(r"(?ms)^ *```.*?^ *```")
LINK = re.compile(r"\]\(([^)\s:]+)\)")
PAGE = re.compile(r"\bdocs/[\w/.-]+?\.md(?:#[\w-]+)?")


def broken_links(page):
    """Links to other sites are left out."""
    text = re.sub(r"`[^`\n]*`", "", FENCED.sub("", page.read_text()))
    return [target for target in LINK.findall(text)
            if not exists(page.parent, page.name + target if target.startswith("#") else target)]


def missing_pages(text, root):
    return [target for target in PAGE.findall(text) if not exists(root, target)]


def exists(folder, target):
    name, _, anchor = target.partition("#")
    path = folder / name
    return path.exists() and (not anchor or anchor in anchors(path))


@cache
def anchors(page):
    """The anchors that GitHub and the site give to the headings."""
    titles = re.findall(r"(?m)^#+ (.*)", FENCED.sub("", page.read_text()))
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}
