// SPDX-License-Identifier: Apache-2.0
/** Finds the country database that is installed with the program. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/**
 * This database needs no account. Its licence, CC BY 4.0, requires the credit in
 * THIRD-PARTY-NOTICES.txt.
 */
const DATABASE = "@ip-location-db/geo-whois-asn-country-mmdb/geo-whois-asn-country.mmdb";

export function defaultCountryFile(): string {
  return fileURLToPath(import.meta.resolve(DATABASE));
}

/**
 * If `file` is the bundled database of an installation that was removed, returns that of this one.
 * Otherwise returns `file`.
 */
export function movedCountryFile(file: string): string {
  return file.endsWith(`/${DATABASE}`) && !existsSync(file) ? defaultCountryFile() : file;
}
