"""Turns the repository's Markdown files into pages, and points their links at the site."""
import posixpath
import re
from collections import Counter
from html import escape
from pathlib import Path

from markdown_it import MarkdownIt
from markdown_it.token import Token

from code_blocks import code_block, inline_code
from contents import Contents, Page, demo_path, example_path, explanation_of, relative, topic_path

MARKDOWN = MarkdownIt('commonmark', {'html': False}).enable('table')
SHELL_COMMAND = re.compile(r'(tidelock|make|luajit) ')
PHONE_TABLE_CHARACTERS = 75  # a table whose rows can be longer needs more than two or three lines for each on a phone


def page_path(source: str) -> str | None:
    """Returns where the site has a file of the repository; None if that file is not a page."""
    folder, name = posixpath.split(source)
    if name == 'README.md':
        return posixpath.join(folder, 'index.html')
    if folder == 'lua/help':
        return topic_path(name.removesuffix('.md'))
    return None


def replace_with_html(token: Token, html: str) -> None:
    token.type = 'html_inline'
    token.content = html


class Document:
    """One Markdown file, with the other files that its page needs."""

    def __init__(self, source: str, contents: Contents) -> None:
        path = page_path(source)
        assert path, f'{source} is not a page'
        self.source = source
        self.path = path
        self.contents = contents
        self.linked: list[str] = []  # Markdown files
        self.images: list[str] = []
        self.blocks: list[str] = []  # the HTML of each heading, paragraph, list, table and code block
        self.anchors: Counter[str] = Counter()

    def render(self) -> Page:
        tokens = MARKDOWN.parse(Path(self.source).read_text(encoding='utf-8'))
        title = text_of(tokens[1])
        adapt_tables(tokens)
        for token, following in zip(tokens, tokens[1:] + tokens[-1:]):
            self.adapt_block(token, following)
        ends = [i + 1 for i, token in enumerate(tokens) if token.level == 0 and token.nesting <= 0]
        self.blocks = [MARKDOWN.renderer.render(tokens[start:end], MARKDOWN.options, {}) for start, end in zip([0, *ends], ends)]
        return Page(self.path, title, ''.join(self.blocks))

    def adapt_block(self, token: Token, following: Token) -> None:
        if token.type == 'heading_open':
            token.attrSet('id', self.new_anchor(text_of(following)))
        elif token.type == 'fence':
            replace_with_html(token, code_block(token.content, token.info.strip()))
        elif token.type == 'code_block':
            replace_with_html(token, code_block(token.content, 'sh' if SHELL_COMMAND.match(token.content) else ''))
        elif token.type == 'inline':
            self.adapt_inline(token.children or [])

    def new_anchor(self, heading: str) -> str:
        """Names a heading as `tidelock help` does, because the manual's links and its index use those names."""
        anchor = re.sub(r'[^\w -]', '', heading.lower(), flags=re.ASCII).replace(' ', '-')
        earlier = self.anchors[anchor]
        self.anchors[anchor] += 1
        return f'{anchor}-{earlier}' if earlier else anchor

    def adapt_inline(self, tokens: list[Token]) -> None:
        link: Token | None = None
        for token in tokens:
            if token.type == 'link_open':
                link = token
                self.adapt_link(link)
            elif token.type == 'link_close' and link:
                token.hidden = link.hidden
                link = None
            elif token.type == 'image':
                self.adapt_image(token)
            elif token.type == 'code_inline':
                self.adapt_code(token, is_in_link=link is not None)

    def resolve(self, address: str) -> str:
        source = posixpath.normpath(posixpath.join(posixpath.dirname(self.source), address))
        if not Path(source).exists():
            raise SystemExit(f'{self.source} links to {address}, which is not a file of the repository; correct the link')
        return source

    def adapt_link(self, link: Token) -> None:
        address, mark, anchor = str(link.attrs['href']).partition('#')
        if not address or address.startswith('https://'):
            return
        source = self.resolve(address)
        target = page_path(source)
        if target:
            self.linked.append(source)
            link.attrSet('href', relative(target + mark + anchor, self.path))
        elif source in self.contents['examples']:
            link.attrSet('href', relative(example_path(source), self.path))
        else:
            link.hidden = True  # the site has no other source files, so only the link's text remains

    def adapt_image(self, image: Token) -> None:
        source = self.resolve(str(image.attrs['src']))
        self.images.append(source)
        # The picture of a demo leads to its recording, and any other to its full size.
        name = Path(source).stem
        target = demo_path(name) if name in self.contents['demos'] else source
        html = f'<img src="{relative(source, self.path)}" alt="{escape(image.content)}">'
        replace_with_html(image, f'<a href="{relative(target, self.path)}">{html}</a>')

    def adapt_code(self, code: Token, is_in_link: bool) -> None:
        html = inline_code(code.content)
        target = explanation_of(code.content, self.contents)
        if target and target != self.path and not is_in_link:
            html = f'<a href="{relative(target, self.path)}">{html}</a>'
        replace_with_html(code, html)


def adapt_tables(tokens: list[Token]) -> None:
    """Lets tables scroll, and marks the wide ones. A phone shows their cells below each other, each after the title of its column."""
    starts = [i for i, token in enumerate(tokens) if token.type == 'table_open']
    ends = [i for i, token in enumerate(tokens) if token.type == 'table_close']
    for start, end in zip(starts, ends):
        cells = [i for i in range(start, end) if tokens[i].type in ('th_open', 'td_open')]
        texts = [text_of(tokens[i + 1]) for i in cells]
        columns = sum(tokens[i].type == 'th_open' for i in cells)
        longest_row = sum(max(map(len, texts[column::columns])) for column in range(columns))
        is_wide = columns > 2 and longest_row > PHONE_TABLE_CHARACTERS
        for number, i in enumerate(cells):
            title = texts[number % columns]
            if is_wide and number % columns > 0 and title:
                tokens[i].attrSet('data-column', title)
        replace_with_html(tokens[start], f'<div class="table{" wide" if is_wide else ""}" tabindex="0"><table>\n')
        replace_with_html(tokens[end], '</table></div>\n')


def text_of(inline: Token) -> str:
    return ''.join(token.content for token in inline.children or [])
