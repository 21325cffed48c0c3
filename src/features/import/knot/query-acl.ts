// SPDX-License-Identifier: Apache-2.0
/** Converts `mod-queryacl` to `allowQuery`. */

import type { Draft, DraftZone } from "../draft.ts";
import { buildAccessRule } from "../draft-access.ts";
import { listKnotValues } from "./acl.ts";
import type { Block } from "./text.ts";

export const QUERY_MODULE = "mod-queryacl";

export const isQueryModule = (name: string): boolean =>
  name.split("/")[0]!.toLowerCase() === QUERY_MODULE;

/**
 * The clients of a zone with these modules, or the reason why the zone must be left out. `sections` has the settings of
 * the modules by id.
 */
export function convertQueryModules(
  draft: Draft,
  modules: readonly string[],
  sections: ReadonlyMap<string, Block>,
): Pick<DraftZone, "allowQuery"> | string {
  const [name, ...others] = new Set(modules.filter(isQueryModule));
  if (name === undefined) return {};
  if (others.length > 0)
    return `a client must pass several ${QUERY_MODULE}, but a zone has one allowQuery`;

  const block = sections.get(name.slice(QUERY_MODULE.length + 1));
  if (block === undefined) return `${name} restricts queries, but its section is missing`;
  if (listKnotValues(block, "interface").length > 0)
    return `${name} restricts queries by the address of the server, which allowQuery cannot`;

  const addresses = listKnotValues(block, "address");
  const range = addresses.find((text) => text.includes("-"));
  if (range !== undefined) return `${name} has the range ${range}: write it as networks`;

  // Knot answers everybody if the list is empty.
  if (addresses.length === 0) return {};
  const convert = (prefix: string) => buildAccessRule(draft, block.at, { prefix, key: null }) ?? [];
  return { allowQuery: addresses.flatMap(convert) };
}
