// SPDX-License-Identifier: Apache-2.0
/** Finds the country database that is installed with the program. */
import { fileURLToPath } from "node:url";

/** It has the licence CC0, and so needs no account and no attribution. */
export function defaultCountryFile(): string {
  const folder = "@ip-location-db/geo-whois-asn-country-mmdb";
  return fileURLToPath(import.meta.resolve(`${folder}/geo-whois-asn-country.mmdb`));
}
