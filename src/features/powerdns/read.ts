// SPDX-License-Identifier: Apache-2.0
/** The operations that read zones. Their replies have no pages, so they are made while they are sent. */
import { isSubdomain, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { type Reply, TEXT_MEDIA } from "../../runtime/http/problem.ts";
import { mayRead } from "../../runtime/http/rights.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { idOf, nameAt, quoted, Refusal } from "../../runtime/powerdns/fields.ts";
import { documentReply, listPieces, piecesReply } from "../../runtime/powerdns/protocol.ts";
import { typeOf } from "../../runtime/powerdns/rrsets.ts";
import type { ZoneResource } from "../zones/resource.ts";
import { type Call, isShown, parameterOf, zoneOf } from "./call.ts";
import { type RRsetDocument, readContents, typeWord } from "./contents.ts";
import { reserveCopy } from "./copies.ts";
import { zoneDetails, zoneOutline, zoneSummary } from "./settings.ts";

export function listZones(call: Call): Reply {
  const { zones } = call;
  const name = parameterOf(call, "zone");
  const all =
    name === undefined ? zones.resources() : [zones.resource(nameToText(nameAt(name, "zone")))];
  const describe = parameterOf(call, "dnssec") === "false" ? zoneOutline : zoneSummary;
  function* summaries(): Generator<object | null> {
    for (const zone of all) yield isListed(call, zone) ? describe(call.host, zone) : null;
  }
  return piecesReply(listPieces(summaries()));
}

const isListed = ({ request }: Call, zone: ZoneResource | null): zone is ZoneResource =>
  zone !== null && isShown(zone) && mayRead(request, zone.zone);

export const getZone = (call: Call): Promise<Reply> => zoneReply(call, zoneOf(call), 200);

export function wantsRRsets(call: Call): boolean {
  const value = parameterOf(call, "rrsets") ?? "true";
  if (value === "true" || value === "false") return value === "true";
  throw new Refusal(`rrsets: ${quoted(value)} is neither true nor false`);
}

export async function zoneReply(call: Call, zone: ZoneResource, status: number): Promise<Reply> {
  const { host } = call;
  if (!wantsRRsets(call)) return documentReply(zoneDetails(host, zone), status);
  const name = parameterOf(call, "rrset_name");
  const owner = name === undefined ? null : ownerOf(name);
  if (owner !== null && !isSubdomain(owner, nameFromText(zone.zone)!)) {
    return documentReply({ ...zoneDetails(host, zone), rrsets: [] }, status);
  }
  const word = owner === null ? "ANY" : (parameterOf(call, "rrset_type") ?? "ANY");
  const type = typeWord(typeOf(word));
  const { serial, rrsets, release } = await readContents(host, zone.zone, owner);
  const head = JSON.stringify(zoneDetails(host, { ...zone, serial: serial ?? 0 }));
  function* pieces(): Generator<string> {
    yield `${head.slice(0, -1)},"rrsets":`;
    yield* listPieces(type === "ANY" ? rrsets : [...rrsets].filter((one) => one?.type === type));
    yield "}\n";
  }
  return { ...piecesReply(pieces(), status), release };
}

function ownerOf(text: string): Uint8Array {
  const name = nameFromText(text);
  if (name === null) throw new Refusal(`rrset_name: ${quoted(text)} is not a domain name`);
  return lowerName(name);
}

/** A master file, or JSON with it for a client that asks for that. */
export function exportZone(call: Call): Reply {
  const { zone } = zoneOf(call);
  const release = reserveCopy(call.host, zone);
  const file = call.zones.zoneFile(zone) ?? [];
  if (!call.request.accept.includes("application/json")) {
    return { ...piecesReply(file, 200, TEXT_MEDIA), release };
  }
  function* pieces(): Generator<string> {
    yield '{"zone":"';
    for (const piece of file) yield JSON.stringify(piece).slice(1, -1);
    yield '"}\n';
  }
  return { ...piecesReply(pieces()), release };
}

const RESULTS_DEFAULT = 100;
const RESULTS_MAX = 10_000;
const PATTERN_MAX = 255;
const OBJECT_TYPES = ["all", "zone", "record", "comment"];

/** Finds zones by name, records by name or content, and comments by content. It reads all zones. */
export async function search(call: Call): Promise<Reply> {
  const pattern = (parameterOf(call, "q") ?? "").toLowerCase();
  const max = Math.min(Number(parameterOf(call, "max") || RESULTS_DEFAULT), RESULTS_MAX);
  const wanted = parameterOf(call, "object_type") || "all";
  if (pattern === "" || pattern.length > PATTERN_MAX) {
    throw new Refusal(`q: must have 1 to ${PATTERN_MAX} characters`);
  }
  if (!(max >= 1)) throw new Refusal("max: must be a number above 0");
  if (!OBJECT_TYPES.includes(wanted)) {
    throw new Refusal(`object_type: must be one of ${OBJECT_TYPES.join(", ")}`);
  }
  const fits = (text: string): boolean => matches(pattern, text.toLowerCase());
  const found: object[] = [];
  const add = <T extends { readonly object_type: string }>(result: T): void => {
    if (wanted === "all" || wanted === result.object_type) found.push(result);
  };
  const apexes: string[] = [];
  function* inZones(): Generator<void> {
    for (const zone of call.zones.resources()) {
      yield;
      if (!isListed(call, zone)) continue;
      const name = zone.zone;
      apexes.push(name);
      if (nameFits(fits, name)) add({ object_type: "zone", zone_id: idOf(name), name });
    }
  }
  await finishInSlices(inZones());
  for (const zone of wanted === "zone" ? [] : apexes) {
    if (found.length >= max) break;
    const { rrsets, release } = await readContents(call.host, zone);
    function* inRRsets(): Generator<void> {
      for (const rrset of rrsets) {
        if (found.length >= max) return;
        if (rrset !== null) resultsIn(zone, rrset, fits).forEach(add);
        yield;
      }
    }
    await finishInSlices(inRRsets()).finally(release);
  }
  return documentReply(found.slice(0, max));
}

type Fits = (text: string) => boolean;

/** PowerDNS keeps names without their final dot. */
const nameFits = (fits: Fits, name: string): boolean => fits(name.replace(/\.$/, "")) || fits(name);

function resultsIn(zone: string, rrset: RRsetDocument, fits: Fits) {
  const { name, type, ttl } = rrset;
  const place = { name, type, zone, zone_id: idOf(zone) };
  const isNamed = nameFits(fits, name);
  const records = rrset.records.filter(({ content }) => isNamed || nameFits(fits, content));
  const comments = rrset.comments.filter(({ content }) => isNamed || fits(content));
  return [
    ...records.map((record) => ({ object_type: "record", ...place, ttl, ...record })),
    ...comments.map(({ content }) => ({ object_type: "comment", ...place, content })),
  ];
}

/** `*` stands for any text, `?` for one character. A regular expression could take exponential time. */
export function matches(pattern: string, text: string): boolean {
  let star = -1;
  let resumeAt = 0;
  let p = 0;
  for (let t = 0; t < text.length; ) {
    if (pattern[p] === "*") {
      star = p++;
      resumeAt = t;
    } else if (pattern[p] === "?" || pattern[p] === text[t]) {
      p += 1;
      t += 1;
    } else if (star < 0) return false;
    else {
      p = star + 1;
      t = ++resumeAt;
    }
  }
  return !/[^*]/.test(pattern.slice(p));
}
