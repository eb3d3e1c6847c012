"""Gives the home page the README's text, code and figures, so that they are written only once."""
import re
from html import unescape


class Section:
    """The blocks of HTML under one heading. The home page takes those that it lays out itself, and shows the rest in their order."""

    def __init__(self, heading: str) -> None:
        self.heading = heading
        self.title = text_in(heading)
        self.blocks: list[str] = []

    def find(self, what: str, pattern: str) -> re.Match[str]:
        for block in self.blocks:
            found = re.match(pattern, block, re.DOTALL)
            if found:
                return found
        raise missing(f'{what} under "{self.title}"')

    def take(self, what: str, pattern: str) -> str:
        block = self.find(what, pattern).string
        self.blocks.remove(block)
        return block

    def rest(self) -> str:
        return ''.join(self.blocks)


class Readme:
    def __init__(self, blocks: list[str]) -> None:
        self.sections: list[Section] = []  # those that have not been taken
        for block in blocks:
            if block.startswith(('<h1', '<h2')):
                self.sections.append(Section(block))
            else:
                self.sections[-1].blocks.append(block)

    def take(self, title: str) -> Section:
        section = next((section for section in self.sections if section.title == title), None)
        if not section:
            raise missing(f'the section "{title}"')
        self.sections.remove(section)
        return section


def text_in(html: str) -> str:
    return ' '.join(unescape(re.sub('<.*?>', '', html)).split())


def missing(what: str) -> SystemExit:
    return SystemExit(f'README.md lacks {what}, which the home page shows; restore that, or change src/package/site/home.py')
