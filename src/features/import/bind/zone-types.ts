// SPDX-License-Identifier: Apache-2.0
/** The kinds of zones in a named.conf, and which of them can be served. */
import { nameFromText } from "../../../dns/names.ts";
import { wireName } from "../draft.ts";
import { queryLimit } from "./clients.ts";
import type { BindLists } from "./lists.ts";
import { find, type Statement, wordOf } from "./text.ts";

export const NATIVE = "native";
export const PRIMARY = new Set(["primary", "master", NATIVE]);
export const SECONDARY = new Set(["secondary", "slave"]);
export const typeOf = (own: readonly Statement[]): string =>
  wordOf(find([own], "type")?.parts[1]).toLowerCase();

/** Why a zone cannot be served here as it was there; null if it can. */
export function whyUnlike(
  { parts }: Statement,
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): string | null {
  const own = scopes[0]!;
  const type = typeOf(own);
  const dnsClass = wordOf(parts[2]).toLowerCase();
  if (dnsClass !== "" && dnsClass !== "in") return `class ${dnsClass}`;
  if (nameFromText(wireName(wordOf(parts[1]))) === null) return "not a domain name";
  if (!PRIMARY.has(type) && !SECONDARY.has(type)) return `type ${type || "is not written"}`;
  if (find([own], "template") !== null)
    return "it uses a template, and templates are not supported";
  const limit = queryLimit(scopes, lists);
  return limit === null ? null : `${limit} restricts queries, but Azimuth answers everybody`;
}
