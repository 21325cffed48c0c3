// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the zones whose queries BIND passes on, either to resolvers (`forward`) or to the zone's
 * name servers (`stub`, `static-stub`). All of them become forwarded zones.
 */
import { covers, type Prefix, parsePrefix, printPrefix } from "../../../steering/geo/prefix.ts";
import { parseServer, printServer } from "../../../steering/resource/server-address.ts";
import { type Draft, note, noteZoneLeftOut, noteZoneSetting } from "../draft.ts";
import { toNetworkText } from "../draft-access.ts";
import { putZone } from "../draft-zones.ts";
import { isNo } from "./clients.ts";
import { convertAccessStatement, isOpen, type ListContext } from "./lists.ts";
import { blockOf, findStatement, findWordAfter, keyword, type Statement, wordOf } from "./text.ts";

export const FORWARDED_TYPES = ["forward", "stub", "static-stub"];

/** The blocks in which an option is looked up, the innermost first: zone, view, global options. */
type Scopes = readonly (readonly Statement[])[];

const RESOLVER_KEYS = ["recursion", "forwarders", "allow-recursion", "allow-query-cache"];

export const isResolverOption = (statement: Statement): boolean =>
  RESOLVER_KEYS.includes(keyword(statement));

/**
 * Adds a note if the options show that BIND is used as a resolver. Recursion is on by default, so
 * only a written option shows that clients rely on it.
 */
export function noteResolver(draft: Draft, scopes: Scopes): void {
  const isEmpty = (list: Statement): boolean =>
    blockOf(list).every(({ parts }) => wordOf(parts[0]).toLowerCase() === "none");
  // `lists` are `allow-recursion` and `allow-query-cache`. If either admits nobody, BIND resolves
  // for nobody.
  const [recursion, forwarders, ...lists] = RESOLVER_KEYS.map((key) => findStatement(scopes, key));
  if (isNo(wordOf(recursion?.parts[1])) || lists.some((list) => list && isEmpty(list))) return;

  const evidence = [recursion, ...lists, forwarders].find((option) => option);
  if (!evidence) return;
  const text =
    "BIND is also a recursive resolver, Azimuth is not: point those clients at another resolver";
  note(draft, evidence.at, `${keyword(evidence)}: ${text}`);
}

/** Adds a forwarded zone to the draft, or notes why it is left out. `context.what` is the apex. */
export function addForwarded(context: ListContext, type: string, scopes: Scopes): void {
  const { draft, at, what: zone } = context;
  // Only the zone's own block is searched. The keyword of the list depends on the type of the zone.
  const serverList = findStatement(
    [scopes[0]!],
    "forwarders",
    "server-addresses",
    "primaries",
    "masters",
  );
  const isRecursionOff = isNo(wordOf(findStatement(scopes, "recursion")?.parts[1]));
  if (
    isRecursionOff ||
    (type === "forward" && (serverList === null || blockOf(serverList).length === 0))
  ) {
    const why = isRecursionOff
      ? "BIND forwards nothing, since it is not a resolver"
      : "it has no forwarders";
    note(draft, at, `zone ${zone} is left out: ${why}`, { kind: "none" });
    return;
  }

  // A server's own `port` has priority over that of the list. `tls` on either excludes the server.
  const forward = (serverList === null ? [] : blockOf(serverList)).flatMap(({ parts }) => {
    const isPlain = [parts, serverList!.parts].every(
      (words) => findWordAfter(words, "tls") === null,
    );
    const port = Number(
      findWordAfter(parts, "port") ??
        findWordAfter(serverList!.parts, "port") ??
        context.lists.port,
    );
    const serverOrReason = isPlain ? parseServer(wordOf(parts[0]), port) : "it uses TLS";
    if (typeof serverOrReason !== "string") return printServer(serverOrReason);
    noteZoneSetting(draft, at, zone, `server ${wordOf(parts[0])} is left out: ${serverOrReason}`);
    return [];
  });

  // These options restrict the server's own address, which `allowForward` cannot express.
  const restrictingOption = ["allow-query-on", "allow-recursion-on", "allow-query-cache-on"].find(
    (name) => {
      const statement = findStatement(scopes, name);
      return statement !== null && !isOpen(context.lists, statement);
    },
  );
  if (forward.length === 0 || restrictingOption !== undefined) {
    noteZoneLeftOut(
      draft,
      at,
      zone,
      restrictingOption
        ? `${restrictingOption} restricts queries`
        : "none of its servers could be converted",
    );
    return;
  }

  if (type !== "forward") {
    const text = `zone ${zone}: its servers are asked like resolvers, so delegations in it are not followed`;
    note(draft, at, text, { kind: "approximated", zone });
  }

  const allowForward = listAllowedClients(context, scopes);
  if (allowForward.length === 0) {
    const text = `zone ${zone}: no client may query it: list its clients in allowForward`;
    note(draft, at, text, { kind: "approximated", zone });
  }

  putZone(draft, at, zone, { forward, allowForward });
}

/**
 * Returns the networks that may query a forwarded zone: the intersection of all written lists.
 * Without any list, BIND allows its own machine and networks.
 */
function listAllowedClients(context: ListContext, scopes: Scopes): readonly string[] {
  const lists = ["allow-query", "allow-recursion", "allow-query-cache"].flatMap(
    (name) => findStatement(scopes, name) ?? [],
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

  // A rule that is an object requires a key or TLS. It is dropped, since only networks are
  // returned.
  const listPrefixes = (list: Statement): readonly Prefix[] =>
    convertAccessStatement(
      {
        ...context,
        at: { ...list.at, zone: context.what },
        what: `zone ${context.what}: ${wordOf(list.parts[0])}`,
      },
      list,
    )
      .flatMap((row) =>
        row === "any" ? ["0.0.0.0/0", "::/0"] : typeof row === "string" ? toNetworkText(row)! : [],
      )
      .map((text) => parsePrefix(text) as Prefix);

  // Two prefixes are disjoint, or one covers the other. In that case their intersection is the
  // smaller one.
  const intersection = lists
    .map(listPrefixes)
    .reduce((a, b) =>
      a.flatMap((prefix) =>
        b.flatMap((other) => (covers(prefix, other) ? other : covers(other, prefix) ? prefix : [])),
      ),
    );
  return intersection.map(printPrefix);
}
