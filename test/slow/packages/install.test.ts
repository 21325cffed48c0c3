// SPDX-License-Identifier: Apache-2.0
/** The checkout as a package, from its repository and from `npm pack`: each gives a server with its addon. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import type { Site } from "../../support/daemon.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { install, skipInstall, WAYS } from "../../support/packages/install.ts";
import { serveOnce, siteToServe } from "../../support/packages/installed.ts";

/** The installed package in `home` serves with its addon, and holds what it names. */
async function assertWhole(t: TestContext, site: Site, home: string): Promise<void> {
  const log = await serveOnce(t, site, join(home, "node_modules/.bin/azimuth"));
  assert.match(log, /"kernel native, pump native"/);

  const folder = join(home, "node_modules/azimuth-dns");
  assert.deepEqual(globSync("**/*.map", { cwd: join(folder, "dist") }), []);
  for (const page of globSync(["*.md", "docs/**/*.md", "examples/**/*.md"], { cwd: folder })) {
    const links = readFileSync(join(folder, page), "utf8").matchAll(
      /\]\((?!https?:|mailto:|#)([^)#\s]+)[^)]*\)/g,
    );
    for (const [, link = ""] of links) {
      assert.ok(existsSync(join(folder, dirname(page), link)), `${page} links to ${link}`);
    }
  }
}

for (const way of WAYS) {
  const skip = skipInstall || (way === "its repository" && skipUnlessLong);
  test(`an install from ${way} gives a server with its addon`, { skip }, async (t) => {
    const site = siteToServe(t);
    await assertWhole(t, site, await install(t, way));
  });
}
