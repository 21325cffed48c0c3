// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the records of PowerDNS's geoip backend that hold nothing but the client's address to
 * one REFLECT record.
 */
import { isOn, type Settings } from "./access.ts";
import type { SourceRecord } from "./record.ts";

/** A TXT with `%ip4` or `%ip6` is empty for the other family, which REFLECT cannot give. */
const WHOLE_ADDRESS = /^(?:A %ip4?|AAAA %ip6?|TXT %ip|TXT "%ip")$/;

/** Only the geoip backend has placeholders. It marks those that it could not expand with a `problem`. */
export const isReflecting = ({ type, content, problem }: SourceRecord): boolean =>
  problem !== undefined && WHOLE_ADDRESS.test(`${type} ${content}`);

/** Returns a line of a zone file, with the lowest TTL of the records. */
export function writeReflectLine(
  owner: string,
  records: readonly SourceRecord[],
  settings: Settings,
): string {
  const ttl = Math.min(...records.map((record) => record.ttl));
  const mode = isOn(settings, "edns-subnet-processing") ? "client" : "resolver";
  return `${owner} ${ttl} IN REFLECT ${mode} ${records.map(({ type }) => type).join(" ")}\n`;
}
