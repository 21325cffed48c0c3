// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the listen addresses of a named.conf. Listeners for HTTPS and PROXY are left out. So are
 * lists with exceptions or networks, because the addresses of the machine are not known here.
 */

import { type Draft, note } from "../draft.ts";
import { addTlsListener } from "../tls.ts";
import { type BindLists, flattenAccessList } from "./lists.ts";
import {
  blockOf,
  findStatement,
  findWordAfter,
  keyword,
  type Statement,
  splitNegation,
  wordOf,
} from "./text.ts";

/**
 * Converts each `listen-on port 53 { 192.0.2.1; };` of the options. Without one for a family, BIND
 * listens on all its addresses.
 */
export function fillListen(draft: Draft, options: readonly Statement[], lists: BindLists): void {
  const listeners = options.filter((option) => /^listen-on(?:-v6)?$/.test(keyword(option)));
  const isSecure = ({ parts }: Statement): boolean => findWordAfter(parts, "tls") !== null;

  for (const listener of listeners) if (!isSecure(listener)) addListener(draft, listener, lists);
  if (findStatement([options], "listen-on") === null) draft.listen.push(`0.0.0.0:${lists.port}`);
  if (findStatement([options], "listen-on-v6") === null) draft.listen.push(`[::]:${lists.port}`);
  for (const listener of listeners.filter(isSecure)) addListener(draft, listener, lists);
}

function addListener(draft: Draft, statement: Statement, lists: BindLists): void {
  const { at, parts } = statement;
  const what = `options: ${keyword(statement)}`;
  const tls = lists.tls?.statements.get(findWordAfter(parts, "tls")?.toLowerCase() ?? "");
  const files = tls?.certificate && {
    certificate: tls.certificate,
    key: tls.key!,
    clientCa: tls.ca,
  };
  const port = findWordAfter(parts, "port") ?? (files ? lists.tls!.port : lists.port);
  const words = parts.slice(1).filter((part) => typeof part === "string");

  const noteLeftOut = (): void => {
    const how = words.map(wordOf).join(" ");
    note(draft, at, `${what} ${how} is left out: add TLS, HTTPS and PROXY by hand`);
  };
  const addAddress = (address: string): void => {
    if (!files) draft.listen.push(address);
    else if (!addTlsListener(draft, address, files)) noteLeftOut();
  };

  // `port N` and `tls NAME` have two words each. Any further word is an option that is not converted.
  const understoodWordCount = (findWordAfter(parts, "port") === null ? 0 : 2) + (files ? 2 : 0);
  if (words.length > understoodWordCount) {
    noteLeftOut();
    return;
  }

  const rows = flattenAccessList({ draft, lists, at, what }, blockOf(statement));
  if (rows === null || blockOf(statement).some((element) => splitNegation(element).isNegated)) {
    note(draft, at, `${what} is left out as a whole: it has exceptions (!)`);
    return;
  }

  const isV6 = keyword(statement) === "listen-on-v6";
  for (const { prefix, key } of rows) {
    if (prefix === null && key === null) addAddress(isV6 ? `[::]:${port}` : `0.0.0.0:${port}`);
    else if (prefix === null || prefix.includes("/")) {
      note(draft, at, `${what}: ${prefix ?? "a key"} is left out: write the addresses instead`);
    } else if (prefix.includes(":") === isV6) {
      addAddress(isV6 ? `[${prefix}]:${port}` : `${prefix}:${port}`);
    }
  }
}
