"""Puts the header, the navigation and the links to the neighbouring pages around a page, and makes the pages that list others."""
import os
import re
from dataclasses import dataclass
from html import escape

from contents import Contents, Page, capitalized, command_path, relative, topic_path

DEMOS = 'demos/index.html'
DOWNLOAD = 'download.html'
EXAMPLES = 'examples/index.html'
HOME = 'index.html'
LAB = 'lab/index.html'
SCREENSHOT = 'examples/demos/dev.png'
SEARCH = 'search.html'


@dataclass
class Entry:
    name: str
    path: str
    summary: str


@dataclass
class Book:
    """Pages that are read in order. Each book has a link in the header, and a page that lists its entries."""
    title: str
    path: str
    parts: dict[str, list[Entry]]  # by their titles

    def entries(self) -> list[Entry]:
        return [entry for part in self.parts.values() for entry in part]

    def has(self, page: Page) -> bool:
        return page.path == self.path or any(entry.path == page.path for entry in self.entries())

    def index(self) -> Page:
        html = [f'<h1 id="top">{self.title}</h1>']
        for title, entries in self.parts.items():
            html.append(f'<h2>{title}</h2>\n<dl>')
            html += [f'<dt>{link(entry.name, entry.path, self.path)}</dt><dd>{escape(entry.summary)}</dd>' for entry in entries]
            html.append('</dl>')
        return Page(self.path, self.title, '\n'.join(html))


def books_of(contents: Contents, titles: dict[str, str]) -> list[Book]:
    """Returns the manual and the commands. `titles` has the title of each page of the manual, by its path."""
    manual = Book('Manual', 'manual/index.html', {})
    commands = Book('Commands', 'commands/index.html', {})
    for part in contents['parts']:
        manual.parts[part['title']] = [Entry(titles[topic_path(name)], topic_path(name), contents['topics'][name]) for name in part['topics']]
        commands.parts[part['title']] = [Entry(name, command_path(name), contents['commands'][name]['summary']) for name in part['commands']]
    return [manual, commands]


def link(text: str, target: str, page: str, attributes: str = '') -> str:
    return f'<a href="{relative(target, page)}"{attributes}>{escape(text)}</a>'


def headings(page: Page) -> str:
    found = re.findall(r'<h2 id="([^"]+)">(.*?)</h2>', page.body)
    items = [f'<li><a href="#{anchor}">{re.sub("<.*?>", "", html)}</a></li>' for anchor, html in found]
    return f'<ul class="headings">{"".join(items)}</ul>' if len(items) > 1 else ''


def navigation(book: Book, page: Page) -> str:
    """Lists the parts of a book. Only the page's own part is open, or the first one if the book does not list the page."""
    own_part = next((title for title, part in book.parts.items() if any(entry.path == page.path for entry in part)), None)
    html = [] if own_part else [headings(page)]
    for title, entries in book.parts.items():
        is_open = title == (own_part or next(iter(book.parts)))
        html.append(f'<details{" open" if is_open else ""}><summary>{title}</summary><ul>')
        for entry in entries:
            is_current = entry.path == page.path
            item = link(entry.name, entry.path, page.path, ' aria-current="page"' if is_current else '')
            html.append(f'<li>{item}{headings(page) if is_current else ""}</li>')
        html.append('</ul></details>')
    return '\n'.join(html)


def neighbours(book: Book, page: Page) -> str:
    entries = book.entries()
    paths = [entry.path for entry in entries]
    if page.path not in [*paths, book.path]:
        return ''
    position = paths.index(page.path) if page.path in paths else -1
    links = []
    if position > 0:
        before = entries[position - 1]
        links.append(link(f'Previous: {before.name}', before.path, page.path, ' rel="prev"'))
    if position + 1 < len(entries):
        after = entries[position + 1]
        links.append(link(f'Next: {after.name}', after.path, page.path, ' rel="next"'))
    return f'<nav class="neighbours" aria-label="Neighbouring pages">{" ".join(links)}</nav>'


def preview_tags(title: str, description: str, path: str) -> str:
    """Describes a page to search engines, and to programs that preview a link. Many of those accept only an absolute address of a picture."""
    site = os.environ.get('SITE_URL')
    image = f'{site.rstrip("/")}/{SCREENSHOT}' if site else relative(SCREENSHOT, path)
    return f'''<meta name="description" property="og:description" content="{escape(description)}">
<meta property="og:title" content="{escape(title)}">
<meta property="og:type" content="website">
<meta property="og:image" content="{escape(image)}">
<meta name="twitter:card" content="summary_large_image">'''


def sidebar(book: Book, page: Page) -> str:
    whole_manual = link('The manual as one text', 'llms-full.txt', page.path)
    return f'<nav id="site-contents" aria-label="{book.title}">\n{navigation(book, page)}\n{whole_manual}\n</nav>'


def framed(page: Page, books: list[Book], version: str) -> str:
    book = next((book for book in books if book.has(page)), books[0])
    tabs = [link(one.title, one.path, page.path, ' aria-current="true"' if one.has(page) else '') for one in books]
    tabs.append(link('Demos', DEMOS, page.path, ' aria-current="true"' if page.path == DEMOS else ''))
    tabs += [link('Examples', EXAMPLES, page.path), link('Lab', LAB, page.path), link('Download', DOWNLOAD, page.path)]
    has_sidebar = page.path not in (HOME, DEMOS)
    if has_sidebar:
        tabs.append('<a class="to-contents" href="#site-contents">Contents</a>')
    sheets = ['style.css', 'site.css'] + ([] if has_sidebar else ['home.css'])
    description = next((capitalized(entry.summary) for entry in book.entries() if entry.path == page.path), page.description)
    title = page.title if page.title.startswith('tidelock') else f'{page.title} · tidelock'
    return f'''<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>{escape(title)}</title>
{preview_tags(title, description, page.path) if description else ''}
<link rel="icon" href="{relative('icon.svg', page.path)}">
{''.join(f'<link rel="stylesheet" href="{relative(sheet, page.path)}">' for sheet in sheets)}
<script defer src="{relative('copy.js', page.path)}"></script>
</head>
<body>
<header class="top">
<a class="brand" href="{relative(HOME, page.path)}">tidelock <small>{version}</small></a>
<nav class="tabs" aria-label="Site">{' '.join(tabs)}</nav>
<form role="search" action="{relative(SEARCH, page.path)}"><input type="search" name="q" placeholder="Search" aria-label="Search"></form>
</header>
<main>
{page.body}
{neighbours(book, page)}
</main>
{sidebar(book, page) if has_sidebar else ''}
</body>
</html>
'''
