// SPDX-License-Identifier: Apache-2.0
/** Finds the country database that is installed with the program. */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

/**
 * This database needs no account. Its licence, CC BY 4.0, requires the credit in
 * THIRD-PARTY-NOTICES.txt.
 */
const PACKAGE = "@ip-location-db/geo-whois-asn-country-mmdb";
const FILE = "geo-whois-asn-country.mmdb";

export function defaultCountryFile(): string {
  // The path is also needed if the file itself is missing.
  const manifest = createRequire(import.meta.url).resolve(`${PACKAGE}/package.json`);
  return join(dirname(manifest), FILE);
}

/**
 * If `file` is the bundled database of an installation that was removed, returns that of this one.
 * Otherwise returns `file`.
 */
export function movedCountryFile(file: string): string {
  return file.endsWith(`/${PACKAGE}/${FILE}`) && !existsSync(file) ? defaultCountryFile() : file;
}
