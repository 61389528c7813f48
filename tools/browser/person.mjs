// Helpers that inspect the dashboard and press its buttons as a user would.
import assert from 'node:assert/strict'
import { faults } from './browser.mjs'

let pictures = 0

/** Counts the overview's icons that overlap their left neighbor. Runs in the page. */
function countOverlappingIcons() {
  const overlaps = icon => icon.getBoundingClientRect().left < icon.previousElementSibling.getBoundingClientRect().right
  return [...document.querySelectorAll('.day > [class] + [class]')].filter(overlaps).length
}

/**
 * Returns a function that checks that nothing overflows, overlaps or was removed by the sanitizer, and that axe finds no
 * serious violation. It saves a screenshot of each theme in `folder`.
 */
export const looker = folder => async (page, name) => {
  const wide = await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth)
  assert.equal(wide, 0, `${name}: ${wide} pixels are cut off`)
  assert.equal(await page.evaluate(countOverlappingIcons), 0, `${name}: icons overlap`)
  assert.deepEqual(await page.evaluate(() => window.removed), [], name)
  assert.deepEqual(await faults(page), [], name)
  const number = String(++pictures).padStart(2, '0')
  for (const theme of ['light', 'dark']) {
    const style = `html, .evb { color-scheme: ${theme} !important }`
    await page.screenshot({ path: `${folder}/${number}-${name}-in-${theme}.png`, fullPage: true, style })
  }
}

export const text = page => page.textContent('#widget')

export async function shows(page, ...words) {
  const shown = await text(page)
  for (const word of words) assert.ok(shown.includes(word), `"${word}" is not in: ${shown.slice(shown.indexOf('}') + 1).slice(-3000)}`)
}

/** Presses a button with the mouse. */
export async function click(page, label) {
  await page.locator('#widget button', { hasText: new RegExp(`^${label.replaceAll(/[.()]/g, '\\$&')}$`) }).first().click()
}

/** Checks the text of the confirmation dialog, and accepts it. */
export async function confirm(page, ...words) {
  const asked = await page.locator('dialog[open] p').textContent()
  for (const word of words) assert.ok(asked.includes(word), asked)
  // Cancel has the focus.
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await page.waitForSelector('dialog:not([open])', { state: 'attached' })
}
