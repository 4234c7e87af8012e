/** Copies a string. Browsers offer the clipboard's interface only for `https://` and localhost. */
export async function copy(text: string): Promise<void> {
  if (navigator.clipboard !== undefined) return navigator.clipboard.writeText(text);
  const area = document.createElement('textarea');
  // Browsers allow copying for some seconds after a click, and the layout of a long text can take that long. So it stays out of the page.
  area.value = ' ';
  area.oncopy = event => {
    event.clipboardData!.setData('text/plain', text);
    event.preventDefault();
  };
  // While a dialog is open, only text inside it can be selected.
  const place = document.querySelector('dialog[open]') ?? document.body;
  place.append(area);
  area.select();
  const isCopied = document.execCommand('copy');
  area.remove();
  if (!isCopied) throw new Error('The browser does not allow copying: use Download.');
}
