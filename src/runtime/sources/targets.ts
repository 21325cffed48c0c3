// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers with which all discovery sources build a `Target`, a discovered endpoint: its location
 * (addresses or a host name) and its labels.
 */

import { addressFromText, addressText } from "../../base/common/address.ts";
import { ENDPOINTS_MAX } from "../../base/layout/limits.ts";
import type { Target } from "../../steering/discovery/types.ts";
import { asciiHost } from "../../steering/resource/host.ts";
import type { Mapping } from "./shapes.ts";

/** Longer values are cut, since an annotation may have 256 KiB. */
const LABEL_SIZE_MAX = 255;

export type Location = Pick<Target, "v4" | "v6" | "host">;

/** Parses an address or a host name into its canonical form; null if the text is neither. */
export function parseTargetLocation(text: string): Location | null {
  const octets = addressFromText(text);
  if (octets !== null) return { [octets.length === 4 ? "v4" : "v6"]: addressText(octets) };
  const host = text.length > 255 ? null : asciiHost(text);
  // A last label of digits is a mistyped address (RFC 1123 §2.1).
  if (host === null || !/^[\w.-]+$/.test(host) || /(?:^|\.)\d+$/.test(host)) return null;
  return { host: `${host}.` };
}

/** The address or name, as a part of an id. */
export function locationText({ v4, v6, host }: Location): string {
  return v4 ?? v6 ?? host!.slice(0, -1);
}

/**
 * Merges locations into the first address of each family, or the first name if there is no address.
 */
export function joinLocations(locations: readonly Location[]): Location | null {
  const [v4, v6, host] = (["v4", "v6", "host"] as const).map(
    (key) => locations.find((location) => location[key] !== undefined)?.[key],
  );
  if (v4 === undefined && v6 === undefined) return host === undefined ? null : { host };
  return { ...(v4 && { v4 }), ...(v6 && { v6 }) };
}

/** The wanted labels, each from the first mapping that has it. An empty value counts as none. */
export function pickLabels(
  names: readonly string[],
  ...mappings: readonly (Mapping | null | undefined)[]
): Pick<Target, "labels"> {
  const pairs = names.flatMap((name) => {
    const value = mappings.map((source) => source?.[name]).find(isLabelValue);
    return value === undefined ? [] : [[name, String(value).slice(0, LABEL_SIZE_MAX)] as const];
  });
  return pairs.length === 0 ? {} : { labels: Object.fromEntries(pairs) };
}

function isLabelValue(value: unknown): boolean {
  return value !== "" && ["string", "number", "boolean"].includes(typeof value);
}

/**
 * Picks the wanted labels that begin with `prefix`. For `pod:weight`, it looks up `weight` in the
 * mappings.
 */
export function prefixedLabels(
  names: readonly string[],
  prefix: string,
  ...mappings: readonly (Mapping | null | undefined)[]
): Mapping {
  const bareNames = names
    .filter((name) => name.startsWith(prefix))
    .map((name) => name.slice(prefix.length));
  const { labels = {} } = pickLabels(bareNames, ...mappings);
  return Object.fromEntries(Object.entries(labels).map(([name, value]) => [prefix + name, value]));
}

export function checkTargetCount(count: number): void {
  if (count > ENDPOINTS_MAX) throw new Error(`more than ${ENDPOINTS_MAX} targets`);
}
