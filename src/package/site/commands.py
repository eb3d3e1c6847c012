"""Makes the page of a command from the sections of its --help, which are plain text."""
import re
from html import escape

from code_blocks import code_block, inline_code
from contents import Contents, HelpSection, Page, Row, capitalized, command_path, explanation_of, relative, topic_path

# What a terminal shows as it is, and a page as code: text in backticks, a reference to the manual, and an option.
CODE = re.compile(r'`([^`]+)`|(tidelock help [a-z-]+|(?<![\w-])--[a-z][a-z0-9-]*)')


class CommandPage:
    def __init__(self, name: str, contents: Contents) -> None:
        self.name = name
        self.path = command_path(name)
        self.contents = contents

    def render(self) -> Page:
        command = self.contents['commands'][self.name]
        title = f'tidelock {self.name}'
        parts = [f'<h1 id="top">{title}</h1>', f'<p class="summary">{self.prose(capitalized(command["summary"]))}</p>']
        parts += [self.section(section) for section in command['sections']]
        parts.append('<h2 id="see-also">See also</h2>')
        parts.append('<ul>' + ''.join(self.place(place) for place in command['places']) + '</ul>')
        return Page(self.path, title, '\n'.join(parts))

    def section(self, section: HelpSection) -> str:
        if 'text' in section:
            return f'<p>{self.prose(section["text"])}</p>'
        title = section.get('title', '').removesuffix(':')
        heading = f'<h2>{self.prose(capitalized(title))}</h2>\n' if title else ''
        if 'options' in section:
            return heading + '<dl>\n' + ''.join(self.option(row) for row in section['options']) + '</dl>'
        return heading + shell_lines(section.get('forms') or section['examples'])

    def option(self, row: Row) -> str:
        spelling, explanation = row
        # An indented row is one of the values of the option before it.
        name = None if spelling.startswith(' ') else re.search(r'--[\w-]+', spelling)
        term = f'<dt id="{name[0]}">' if name else '<dt class="value">'
        return f'{term}{inline_code(spelling.strip())}</dt><dd>{self.prose(explanation)}</dd>\n'

    def place(self, place: str) -> str:
        topic, _, anchor = place.partition('#')
        about = anchor.replace('-', ' ') or self.contents['topics'][topic]
        return f'<li><a href="{relative(topic_path(place), self.path)}">{topic}</a>: {escape(about)}</li>\n'

    def prose(self, text: str) -> str:
        pieces = []
        end = 0
        for found in CODE.finditer(text):
            pieces.append(escape(text[end:found.start()]))
            pieces.append(self.code(found[1] or found[2]))
            end = found.end()
        return ''.join(pieces) + escape(text[end:])

    def code(self, text: str) -> str:
        html = inline_code(text)
        target = explanation_of(text, self.contents)
        return f'<a href="{relative(target, self.path)}">{html}</a>' if target and target != self.path else html


def shell_lines(rows: list[Row]) -> str:
    """Formats commands so that they can be pasted: each explanation is a comment above its command."""
    lines = [f'\n# {" ".join(row[1].split())}\n{row[0]}' if len(row) > 1 else row[0] for row in rows]
    return code_block('\n'.join(lines), 'sh')
