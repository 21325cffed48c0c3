// SPDX-License-Identifier: Apache-2.0
/** Zones whose queries BIND passes on: to resolvers (`forward`), or to their name servers (`stub`, `static-stub`). */
import { covers, type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { parseServer, printServer } from "../../../steering/resource/server-address.ts";
import { type Draft, leaveZone, networkOf, note, putZone } from "../draft.ts";
import { isNo } from "./clients.ts";
import { accessOf, isOpen, type ListContext } from "./lists.ts";
import { after, blockOf, find, keyword, type Statement, wordOf } from "./text.ts";

export const FORWARDED_TYPES = ["forward", "stub", "static-stub"];

type Scopes = readonly (readonly Statement[])[];

const RESOLVER_KEYS = ["recursion", "forwarders", "allow-recursion", "allow-query-cache"];

export const isOfResolver = (one: Statement): boolean => RESOLVER_KEYS.includes(keyword(one));

/** BIND resolves unless it is told otherwise. These options show that somebody relies on it. */
export function noteResolver(draft: Draft, scopes: Scopes): void {
  const isEmpty = (list: Statement): boolean =>
    blockOf(list).every(({ parts }) => wordOf(parts[0]).toLowerCase() === "none");
  const [recursion, forwarders, ...lists] = RESOLVER_KEYS.map((key) => find(scopes, key));
  if (isNo(wordOf(recursion?.parts[1])) || lists.some((one) => one && isEmpty(one))) return;
  const sign = [recursion, ...lists, forwarders].find((one) => one);
  if (!sign) return;
  const text =
    "BIND is also a recursive resolver, Azimuth is not: point those clients at another resolver";
  note(draft, sign.at, `${keyword(sign)}: ${text}`);
}

/** `context.what` is the apex. */
export function addForwarded(context: ListContext, type: string, scopes: Scopes): void {
  const { draft, at, what: zone } = context;
  const list = find([scopes[0]!], "forwarders", "server-addresses", "primaries", "masters");
  const isOff = isNo(wordOf(find(scopes, "recursion")?.parts[1]));
  if (isOff || (type === "forward" && (list === null || blockOf(list).length === 0))) {
    const why = isOff
      ? "BIND forwards nothing, since it is not a resolver"
      : "it has no forwarders";
    note(draft, at, `zone ${zone} is left out: ${why}`, { kind: "none" });
    return;
  }
  const forward = (list === null ? [] : blockOf(list)).flatMap(({ parts }) => {
    const isPlain = [parts, list!.parts].every((one) => after(one, "tls") === null);
    const port = Number(after(parts, "port") ?? after(list!.parts, "port") ?? context.lists.port);
    const server = isPlain ? parseServer(wordOf(parts[0]), port) : "it uses TLS";
    if (typeof server !== "string") return printServer(server);
    note(draft, at, `zone ${zone}: server ${wordOf(parts[0])} is left out: ${server}`);
    return [];
  });
  const limit = ["allow-query-on", "allow-recursion-on", "allow-query-cache-on"].find((name) => {
    const found = find(scopes, name);
    return found !== null && !isOpen(context.lists, found);
  });
  if (forward.length === 0 || limit !== undefined) {
    leaveZone(
      draft,
      at,
      zone,
      limit ? `${limit} restricts queries` : "none of its servers could be converted",
    );
    return;
  }
  if (type !== "forward") {
    const text = `zone ${zone}: its servers are asked like resolvers, so delegations in it are not followed`;
    note(draft, at, text, { kind: "approximated", zone });
  }
  const allowForward = askersOf(context, scopes);
  if (allowForward.length === 0) {
    const text = `zone ${zone}: no client may query it: list its clients in allowForward`;
    note(draft, at, text, { kind: "approximated", zone });
  }
  putZone(draft, at, zone, { forward, allowForward });
}

/** A client has to pass all lists that are written. Without any, BIND allows its own machine and networks. */
function askersOf(context: ListContext, scopes: Scopes): readonly string[] {
  const lists = ["allow-query", "allow-recursion", "allow-query-cache"].flatMap(
    (name) => find(scopes, name) ?? [],
  );
  if (lists.length === 0) {
    note(
      context.draft,
      context.at,
      `zone ${context.what}: add the networks of this machine to allowForward`,
      { kind: "approximated", zone: context.what },
    );
    return ["127.0.0.1", "::1"];
  }
  const prefixesOf = (list: Statement): readonly Prefix[] =>
    accessOf(
      { ...context, at: list.at, what: `zone ${context.what}: ${wordOf(list.parts[0])}` },
      list,
    )
      .flatMap((row) =>
        row === "any" ? ["0.0.0.0/0", "::/0"] : typeof row === "string" ? networkOf(row)! : [],
      )
      .map((text) => parsePrefix(text) as Prefix);
  const common = lists
    .map(prefixesOf)
    .reduce((a, b) =>
      a.flatMap((one) =>
        b.flatMap((other) => (covers(one, other) ? other : covers(other, one) ? one : [])),
      ),
    );
  return common.map(printPrefix);
}
