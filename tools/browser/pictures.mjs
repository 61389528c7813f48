// Takes the dashboard screenshots for the manual. Usage: `pictures.mjs URL FOLDER`
import { launch, open, picture, settled } from './browser.mjs'

const [url, folder] = process.argv.slice(2)
const browser = await launch()

try {
  for (const theme of ['light', 'dark']) {
    const page = await open(browser, url, { theme, width: 960, height: 920 })
    await picture(page, `${folder}/all-${theme}.png`, 600)
    await page.locator('#widget button', { hasText: /^Plan a manual restore / }).first().click()
    await settled(page)
    await picture(page, `${folder}/checklist-${theme}.png`, 1400)
  }
} finally {
  await browser.close()
}
