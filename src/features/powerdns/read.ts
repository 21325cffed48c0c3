// SPDX-License-Identifier: Apache-2.0
/**
 * The operations of the PowerDNS API that list, read, export and search zones. Their replies are
 * not paged and may be large, so the lists and exports are generated while they are sent.
 */
import { requireRoom } from "../../base/system/budget/room.ts";
import { isSubdomain, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { type Reply, streamedReply, TEXT_MEDIA } from "../../runtime/http/problem.ts";
import { mayRead } from "../../runtime/http/rights.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { nameAt, nameToPowerDnsId, quoted, Refusal } from "../../runtime/powerdns/fields.ts";
import { DIALECT_MEDIA, documentReply, listPieces } from "../../runtime/powerdns/protocol.ts";
import { typeOf } from "../../runtime/powerdns/rrsets.ts";
import { reserveZoneCopy } from "../zones/records/zone-copy.ts";
import type { ZoneResource } from "../zones/resource.ts";
import { type Call, isShown, readQueryParameter, requireZone } from "./call.ts";
import { type RRsetDocument, readZoneContents, typeToPowerDnsText } from "./contents.ts";
import { buildZoneDetails, buildZoneOutline, buildZoneSummary } from "./settings.ts";

export function listZones(call: Call): Reply {
  const { zones } = call;
  const name = readQueryParameter(call, "zone");
  const resources =
    name === undefined ? zones.resources() : [zones.resource(nameToText(nameAt(name, "zone")))];
  const describe =
    readQueryParameter(call, "dnssec") === "false" ? buildZoneOutline : buildZoneSummary;
  function* summaries(): Generator<object | null> {
    for (const zone of resources) yield isListed(call, zone) ? describe(call.host, zone) : null;
  }
  return streamedReply(listPieces(summaries()), DIALECT_MEDIA);
}

const isListed = ({ request }: Call, zone: ZoneResource | null): zone is ZoneResource =>
  zone !== null && isShown(zone) && mayRead(request, zone.zone);

export const getZone = (call: Call): Promise<Reply> =>
  makePowerDnsZoneReply(call, requireZone(call), 200);

export function wantsRRsets(call: Call): boolean {
  const value = readQueryParameter(call, "rrsets") ?? "true";
  if (value === "true" || value === "false") return value === "true";
  throw new Refusal(`rrsets: ${quoted(value)} is neither true nor false`);
}

/**
 * Replies with a zone and its RRsets, filtered by the parameters `rrsets`, `rrset_name` and
 * `rrset_type`.
 */
export async function makePowerDnsZoneReply(
  call: Call,
  zone: ZoneResource,
  status: number,
): Promise<Reply> {
  const { host } = call;
  if (!wantsRRsets(call)) return documentReply(buildZoneDetails(host, zone), status);

  const name = readQueryParameter(call, "rrset_name");
  const owner = name === undefined ? null : parseOwnerParameter(name);
  if (owner !== null && !isSubdomain(owner, nameFromText(zone.zone)!)) {
    return documentReply({ ...buildZoneDetails(host, zone), rrsets: [] }, status);
  }

  const typeParameter = owner === null ? "ANY" : (readQueryParameter(call, "rrset_type") ?? "ANY");
  const type = typeToPowerDnsText(typeOf(typeParameter));
  // The reply to the creation of a zone does not wait, because it could not be refused any more.
  if (owner === null && status === 200) await reserveZoneCopy(host.memory, zone.zone, call.request);
  const { serial, rrsets } = await readZoneContents(host, zone.zone, owner);
  const head = JSON.stringify(buildZoneDetails(host, { ...zone, serial: serial ?? 0 }));
  function* pieces(): Generator<string> {
    // Drop the closing brace of `head`, and continue the object with the RRsets.
    yield `${head.slice(0, -1)},"rrsets":`;
    yield* listPieces(
      type === "ANY" ? rrsets : [...rrsets].filter((rrset) => rrset?.type === type),
    );
    yield "}\n";
  }
  return streamedReply(pieces(), DIALECT_MEDIA, status);
}

function parseOwnerParameter(text: string): Uint8Array {
  const name = nameFromText(text);
  if (name === null) throw new Refusal(`rrset_name: ${quoted(text)} is not a domain name`);
  return lowerName(name);
}

/** Replies with the zone as a master file, wrapped in JSON if the client accepts that. */
export async function exportZone(call: Call): Promise<Reply> {
  const file = (await call.zones.zoneFile(requireZone(call).zone, call.request)) ?? [];
  if (!call.request.accept.includes("application/json")) return streamedReply(file, TEXT_MEDIA);

  function* pieces(): Generator<string> {
    yield '{"zone":"';
    // Escape each piece as JSON, without the quotes around it.
    for (const piece of file) yield JSON.stringify(piece).slice(1, -1);
    yield '"}\n';
  }
  return streamedReply(pieces(), DIALECT_MEDIA);
}

const RESULTS_DEFAULT = 100;
const RESULTS_MAX = 10_000;
const PATTERN_MAX = 255;
const OBJECT_TYPES = ["all", "zone", "record", "comment"];

/** Finds zones by name, records by name or content, and comments by content. It reads all zones. */
export async function search(call: Call): Promise<Reply> {
  const pattern = (readQueryParameter(call, "q") ?? "").toLowerCase();
  const maxResults = Math.min(
    Number(readQueryParameter(call, "max") || RESULTS_DEFAULT),
    RESULTS_MAX,
  );
  const wantedType = readQueryParameter(call, "object_type") || "all";

  if (pattern === "" || pattern.length > PATTERN_MAX) {
    throw new Refusal(`q: must have 1 to ${PATTERN_MAX} characters`);
  }
  // This form also refuses NaN.
  if (!(maxResults >= 1)) throw new Refusal("max: must be a number above 0");
  if (!OBJECT_TYPES.includes(wantedType)) {
    throw new Refusal(`object_type: must be one of ${OBJECT_TYPES.join(", ")}`);
  }

  const matchesPattern = (text: string): boolean =>
    matchesWildcardPattern(pattern, text.toLowerCase());
  const results: object[] = [];
  let size = 0;
  const addResult = <T extends { readonly object_type: string }>(result: T): void => {
    const isWanted = wantedType === "all" || wantedType === result.object_type;
    if (!isWanted || results.length + 1 > maxResults) return;
    results.push(result);
    // The reply has no pages, so it is refused if its results would take half of the room.
    size += JSON.stringify(result).length;
    requireRoom(size);
  };

  const apexes: string[] = [];
  function* searchZoneNames(): Generator<void> {
    for (const zone of call.zones.resources()) {
      yield;
      if (!isListed(call, zone)) continue;
      const name = zone.zone;
      apexes.push(name);
      if (matchesName(matchesPattern, name))
        addResult({ object_type: "zone", zone_id: nameToPowerDnsId(name), name });
    }
  }
  await finishInSlices(searchZoneNames());

  for (const zone of wantedType === "zone" ? [] : apexes) {
    if (results.length >= maxResults) break;
    await reserveZoneCopy(call.host.memory, zone, call.request);
    const { rrsets } = await readZoneContents(call.host, zone);
    function* searchRRsets(): Generator<void> {
      for (const rrset of rrsets) {
        if (results.length >= maxResults) return;
        if (rrset !== null) findInRRset(zone, rrset, matchesPattern).forEach(addResult);
        yield;
      }
    }
    await finishInSlices(searchRRsets());
  }
  return { ...streamedReply(listPieces(results), DIALECT_MEDIA), holds: size };
}

type TextTest = (text: string) => boolean;

/** Tests a name with and without its final dot, because PowerDNS keeps names without it. */
const matchesName = (matchesPattern: TextTest, name: string): boolean =>
  matchesPattern(name.replace(/\.$/, "")) || matchesPattern(name);

function findInRRset(zone: string, rrset: RRsetDocument, matchesPattern: TextTest) {
  const { name, type, ttl } = rrset;
  const place = { name, type, zone, zone_id: nameToPowerDnsId(zone) };
  const ownerMatches = matchesName(matchesPattern, name);
  const records = rrset.records.filter(
    ({ content }) => ownerMatches || matchesName(matchesPattern, content),
  );
  const comments = rrset.comments.filter(({ content }) => ownerMatches || matchesPattern(content));
  return [
    ...records.map((record) => ({ object_type: "record", ...place, ttl, ...record })),
    ...comments.map(({ content }) => ({ object_type: "comment", ...place, content })),
  ];
}

/**
 * Matches a text against a pattern in which `*` stands for any text and `?` for one character. A
 * regular expression could take exponential time.
 */
export function matchesWildcardPattern(pattern: string, text: string): boolean {
  // After a mismatch, the last `*` takes one more character, and the comparison resumes behind it.
  let lastStar = -1;
  let resumeAt = 0;
  let patternIndex = 0;
  for (let textIndex = 0; textIndex < text.length; ) {
    if (pattern[patternIndex] === "*") {
      lastStar = patternIndex++;
      resumeAt = textIndex;
    } else if (pattern[patternIndex] === "?" || pattern[patternIndex] === text[textIndex]) {
      patternIndex += 1;
      textIndex += 1;
    } else if (lastStar < 0) return false;
    else {
      patternIndex = lastStar + 1;
      textIndex = ++resumeAt;
    }
  }
  // The text is used up, so the rest of the pattern may have only stars.
  return !/[^*]/.test(pattern.slice(patternIndex));
}
