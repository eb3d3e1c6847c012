"""The contents of the site, as contents.lua prints them, and the path at which the site has each of them."""
import posixpath
import re
from dataclasses import dataclass
from typing import TypedDict

Row = list[str]  # what to type, and its explanation if it has one


class HelpSection(TypedDict, total=False):
    """A part of a command's help (lua/cli/declaration.lua)."""
    title: str
    text: str
    forms: list[Row]
    examples: list[Row]
    options: list[Row]


class Command(TypedDict):
    summary: str
    sections: list[HelpSection]
    places: list[str]  # TOPIC or TOPIC#ANCHOR


class Part(TypedDict):
    title: str
    topics: list[str]
    commands: list[str]


class Contents(TypedDict):
    version: str
    parts: list[Part]
    topics: dict[str, str]  # the summary of each
    aliases: dict[str, str]  # the page of each topic that replicated errors name
    terms: dict[str, str]  # by place, the words under which users look for it
    commands: dict[str, Command]
    demos: dict[str, str]  # the summary of each
    examples: dict[str, list[str]]  # for each file, those that `tidelock new --from` copies with it


@dataclass
class Page:
    path: str  # from the top of the site
    title: str
    body: str  # HTML
    description: str = ''  # for search engines and previews of links


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


def topic_path(place: str) -> str:
    topic, mark, anchor = place.partition('#')
    return f'manual/{topic}.html{mark}{anchor}'


def command_path(name: str) -> str:
    return f'commands/{name}.html'


def demo_path(name: str) -> str:
    return f'demos/{name}.html'


def frame_path(name: str) -> str:
    return f'demos/{name}.svg'


def example_path(source: str) -> str:
    return f'{source}.html'


def relative(target: str, page: str) -> str:
    """Returns the address of a target as seen from a page. All addresses are relative, so that the site works under any path."""
    path, mark, anchor = target.partition('#')
    return posixpath.relpath(path, posixpath.dirname(page) or '.') + mark + anchor


def explanation_of(line: str, contents: Contents) -> str | None:
    """Returns the path of the page that explains or shows a command line, such as `tidelock help tasks`, or an example's file."""
    if line in contents['examples']:
        return example_path(line)
    found = re.match(r'tidelock ([a-z]+)(?: ([a-z0-9-]+))?(?= |$)', line)
    if not found or found[1] not in contents['commands']:
        return None
    command, argument = found[1], found[2]
    if command == 'help' and argument in contents['topics']:
        return topic_path(argument)
    if command == 'help' and argument in contents['aliases']:
        return topic_path(contents['aliases'][argument])
    if command == 'help' and argument in contents['commands']:
        return command_path(argument)
    if command == 'demo' and argument in contents['demos']:
        return demo_path(argument)
    return command_path(command)
