"""Draws a table of the README as a bar chart."""
import re

from readme import missing


def bar(product: str, figure: str, largest: float) -> str:
    kind = ' class="ours"' if product == 'tidelock' else ''
    return f'<dt{kind}>{product}</dt><dd style="--share: {number_in(figure) / largest:.3f}">{figure}</dd>'


def number_in(cell: str) -> float:
    if not re.fullmatch(r'\d[\d,]*(\.\d+)?', cell):
        raise missing(f'a number in place of "{cell}" in its table')
    return float(cell.replace(',', ''))


def chart(table: str) -> str:
    """Each row becomes a group of bars with its own scale, because the rows differ by orders of magnitude."""
    (title, *products), *rows = [re.findall(r'<t[hd]\b.*?>(.*?)</t[hd]>', row) for row in table.split('<tr>')[1:]]
    groups = []
    for case, *figures in rows:
        largest = max(map(number_in, figures))
        bars = ''.join(bar(product, figure, largest) for product, figure in zip(products, figures))
        groups.append(f'<div><p>{case}</p><dl>{bars}</dl></div>')
    return f'<figure class="chart card"><figcaption>{title} <small>Each group has its own scale.</small></figcaption>{"".join(groups)}</figure>'
