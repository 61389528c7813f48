// Takes the dashboard screenshots for the manual. Usage: `pictures.mjs URL FOLDER`
import { launch, open, picture, settled } from './browser.mjs'

const [url, folder] = process.argv.slice(2)
const browser = await launch()

try {
  for (const theme of ['light', 'dark']) {
    const page = await open(browser, url, { theme, width: 960 })
    await picture(page, `${folder}/all-${theme}.png`, 400)
    await page.locator('#widget button', { hasText: /^events$/ }).click()
    await settled(page)
    await picture(page, `${folder}/etcd-cluster-${theme}.png`, 460)
  }
} finally {
  await browser.close()
}
