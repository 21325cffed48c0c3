// SPDX-License-Identifier: Apache-2.0
/**
 * The listen addresses of a named.conf. Listeners for encrypted DNS are left out, since their
 * certificates must be configured by hand. So are lists with exceptions or networks, because the
 * addresses of the machine are not known here.
 */

import { type Draft, note } from "../draft.ts";
import { type BindLists, rowsOf } from "./lists.ts";
import { after, blockOf, find, keyword, type Statement, wordOf } from "./text.ts";

/** `listen-on port 53 { 192.0.2.1; };` of the options, and what BIND does without. */
export function fillListen(draft: Draft, options: readonly Statement[], lists: BindLists): void {
  for (const one of options.filter((each) => /^listen-on(?:-v6)?$/.test(keyword(each)))) {
    listenOn(draft, one, lists);
  }
  if (find([options], "listen-on") === null) draft.listen.push(`0.0.0.0:${lists.port}`);
  if (find([options], "listen-on-v6") === null) draft.listen.push(`[::]:${lists.port}`);
}

function listenOn(draft: Draft, statement: Statement, lists: BindLists): void {
  const { at, parts } = statement;
  const what = `options: ${keyword(statement)}`;
  const port = after(parts, "port") ?? lists.port;
  const words = parts.slice(1).filter((part) => typeof part === "string");
  if (words.length > (after(parts, "port") === null ? 0 : 2)) {
    const how = words.map(wordOf).join(" ");
    note(draft, at, `${what} ${how} is left out: add TLS, HTTPS and PROXY by hand`);
    return;
  }
  const rows = rowsOf({ draft, lists, at, what }, blockOf(statement));
  if (rows === null) {
    note(draft, at, `${what} is left out as a whole: it has exceptions (!)`);
    return;
  }
  const six = keyword(statement) === "listen-on-v6";
  for (const { prefix, key } of rows) {
    if (prefix === null && key === null)
      draft.listen.push(six ? `[::]:${port}` : `0.0.0.0:${port}`);
    else if (prefix === null || prefix.includes("/")) {
      note(draft, at, `${what}: ${prefix ?? "a key"} is left out: write the addresses instead`);
    } else if (prefix.includes(":") === six) {
      draft.listen.push(six ? `[${prefix}]:${port}` : `${prefix}:${port}`);
    }
  }
}
