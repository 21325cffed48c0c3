// SPDX-License-Identifier: Apache-2.0
/** The records of gdnsd's plugin reflect become REFLECT records (gdnsd-plugin-reflect(8)). */
import { ImportError } from "../draft.ts";
import type { GdnsdOptions } from "./options.ts";
import type { DynamicRecord } from "./zone.ts";

/** By the plugin's resource. */
const MODES: ReadonlyMap<string, string> = new Map([
  ["best", "client"],
  ["dns", "resolver"],
  ["edns", "subnet"],
  ["both", "both"],
]);

export const isReflecting = ({ source }: DynamicRecord): boolean => /^reflect(?:!|$)/.test(source);

/** Returns a line of a zone file. Throws an ImportError. */
export function writeReflectLine(record: DynamicRecord, options: GdnsdOptions): string {
  const resource = record.source.slice("reflect!".length) || "best";
  const mode = MODES.get(resource.toLowerCase());
  if (mode === undefined) {
    const known = [...MODES.keys()].join(", ");
    throw new ImportError(record.at, `reflect has no resource ${resource}, only ${known}`);
  }

  const ttl = Math.min(Math.max(record.ttlMax, options.ttlMin), options.ttlMax);
  const head = `${record.owner} ${ttl} IN`;
  if (options.clientSubnet) return `${head} REFLECT ${mode}\n`;
  // Then gdnsd answers as if no query had a subnet.
  return mode === "subnet" ? `${head} A 0.0.0.0\n` : `${head} REFLECT resolver\n`;
}
