// SPDX-License-Identifier: Apache-2.0
/** Copies of the folders in test/released, ready for a server. */
import { cpSync, globSync, readFileSync, renameSync } from "node:fs";
import type { TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { parseDocument } from "yaml";
import { createSite, type Site } from "../daemon.ts";
import { freePort } from "../ports.ts";

const absentResolver = `127.0.0.1:${await freePort()}`;

/** With free ports. The comment at the top of an export stays. */
export function copyFiles(site: Site, folder: string): void {
  cpSync(folder, site.folder, { recursive: true });
  const document = parseDocument(readFileSync(site.configFile, "utf8"));
  const node = {
    listen: ["127.0.0.1:0"],
    api: "127.0.0.1:0",
    resolvers: [absentResolver],
    watch: false,
    log: { level: process.env["E2E_LOG"] ?? "silent" },
  };
  for (const [key, value] of Object.entries(node)) document.setIn(["node", key], value);
  site.write("azimuth.yaml", String(document));
}

export function copySample(t: TestContext, folder: string): Site {
  const site = createSite(t, {});
  copyFiles(site, folder);
  renameSync(site.path("stored"), site.path("state"));
  for (const name of globSync("state/*.gz", { cwd: site.folder })) {
    site.write(name.replace(/\.gz$/, ""), gunzipSync(readFileSync(site.path(name))));
  }
  return site;
}
