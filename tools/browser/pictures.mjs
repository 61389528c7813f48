// Takes the README's pictures of the dashboard. `pictures.mjs URL FOLDER`
import { launch, open, settled } from './browser.mjs'

const [url, folder] = process.argv.slice(2)
const browser = await launch()

/** Takes a picture of the widget's upper part, at most this high. */
async function picture(page, name, height) {
  const box = await page.locator('#widget').boundingBox()
  await page.screenshot({ path: `${folder}/${name}.png`, clip: { ...box, height: Math.min(box.height, height) } })
}

try {
  for (const theme of ['light', 'dark']) {
    const page = await open(browser, url, { theme, width: 960 })
    await picture(page, `all-${theme}`, 400)
    await page.locator('#widget button', { hasText: /^events$/ }).click()
    await settled(page)
    await picture(page, `etcd-cluster-${theme}`, 460)
  }
} finally {
  await browser.close()
}
console.log(`Four pictures are in ${folder}`)
