// Starts a browser from the npm registry, with the libraries that it needs.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { chromium as playwright } from 'playwright-core'

// Unpack the browser next to its package, so that updating the package also updates the browser.
process.env.TMPDIR = `${import.meta.dirname}/node_modules/.browser`
mkdirSync(process.env.TMPDIR, { recursive: true })
// The package looks for its fonts only in /tmp. Without fonts, a page has no text.
process.env.FONTCONFIG_FILE = `${process.env.TMPDIR}/fonts.conf`
const fonts = `<dir>${process.env.TMPDIR}/fonts</dir><cachedir>${process.env.TMPDIR}/fonts-cache</cachedir>`
writeFileSync(process.env.FONTCONFIG_FILE, `<?xml version="1.0"?><fontconfig>${fonts}</fontconfig>`)
// The package unpacks its libraries only on Amazon Linux, but they work on other systems too.
process.env.AWS_EXECUTION_ENV = 'AWS_Lambda_nodejs22.x'
const { default: packed } = await import('@sparticuz/chromium')

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

export async function launch() {
  return playwright.launch({ executablePath: await packed.executablePath(), args: ['--no-sandbox', '--font-render-hinting=none'] })
}

/** Opens the dashboard at this width. */
export async function open(browser, url, { theme, width, height = 900 }) {
  const page = await browser.newPage({ viewport: { width, height }, colorScheme: theme })
  page.setDefaultTimeout(600_000)
  page.on('pageerror', error => { throw error })
  await page.goto(`${url}?theme=${theme}`)
  await settled(page)
  return page
}

const answers = new WeakMap()

/** Waits until the widget shows the response to the last click. */
export async function settled(page) {
  answers.set(page, (answers.get(page) ?? 0) + 1)
  await page.waitForSelector(`#widget[data-answers="${answers.get(page)}"]`)
}

/** Loads the page again, which takes the widget back to its first view. */
export async function reload(page) {
  answers.delete(page)
  await page.reload()
  await settled(page)
}

/** Returns the serious accessibility violations that axe finds. */
export async function faults(page) {
  await page.evaluate(axe)
  const { violations } = await page.evaluate(() => axe.run('#widget', { resultTypes: ['violations'] }))
  const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
  return serious.map(({ id, nodes }) => `${id}: ${nodes.slice(0, 3).map(node => node.html.slice(0, 200)).join(' | ')}`)
}

/** Takes a screenshot of the top of the widget, up to `height` pixels. */
export async function picture(page, path, height) {
  const box = await page.locator('#widget').boundingBox()
  await page.screenshot({ path, clip: { ...box, height: Math.min(box.height, height) } })
}
