// SPDX-License-Identifier: Apache-2.0
/**
 * Expands the placeholders of PowerDNS's geoip backend, such as `%cc` for the client's country, in
 * service templates and in records.
 */
import { ALL_V6, type Client, Unconvertible } from "./clients.ts";

export interface Mapping {
  /** `mapping_lookup_formats` and `custom_mapping`, for `%mp`. */
  readonly formats: readonly string[];
  readonly values: ReadonlyMap<string, string>;
  countryName(code: string): string;
}

const PLACEHOLDER = /%(?:%|mp|c[noci]|a[fs]|re|na|lo[cn]|lat|hh|yy|dd|wds?|mos?|ip[46]?)/g;
const IS_V6 = { networks: [ALL_V6] };
/** City, AS number and provider. */
const TOO_FINE = ["%ci", "%as", "%na"];

/**
 * If `differs` is given, placeholders finer than a region become "unknown" and are reported to it.
 * Otherwise they throw Unconvertible, like all others that are not known at import.
 */
export function expandPlaceholders(
  text: string,
  client: Client,
  mapping: Mapping,
  differs?: (text: string) => void,
): string {
  const place = (part: 0 | 1 | 2): string => String(client.ask({ place: part }));
  return text.replace(PLACEHOLDER, (word) => {
    if (word === "%%") return word;
    if (word === "%cn") return place(0);
    if (word === "%cc") return place(1);
    if (word === "%co") return mapping.countryName(place(1));
    if (word === "%re") return place(2);
    if (word === "%af") return client.ask(IS_V6) ? "v6" : "v4";

    if (word === "%mp") {
      for (const format of mapping.formats) {
        const value = mapping.values.get(
          expandPlaceholders(format, client, { ...mapping, formats: [] }, differs),
        );
        if (value !== undefined) return value;
      }
      return "unknown";
    }

    if (differs === undefined || !TOO_FINE.includes(word)) {
      throw new Unconvertible(`it uses ${word}, which is not known at import`);
    }
    differs(`the placeholder ${word} is replaced by "unknown" for all clients`);
    return "unknown";
  });
}
