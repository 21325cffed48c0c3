// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a zone as the text of a master file (RFC 1035 §5), for transfers, updates and dumps.
 *
 * It is text and not a format of our own, because all tools of an operator can read it, and because
 * it is then loaded in the same way as all zones.
 *
 * Invariants
 *   P1  The text reads back to the same records, whatever the octets of names and RDATA.
 *   P2  Every line is complete: absolute owner, TTL, class and type.
 *   P3  The SOA of the apex comes first, as RFC 5936 §2.2 requires and as tools expect it.
 */
import { isPrivateType, Type, typeText } from "../protocol/iana.ts";
import { equalName, nameToText } from "../protocol/names.ts";
import { awaitsHints, genericText, rdataToText } from "../protocol/rdata.ts";
import type { ZoneDiff } from "./diff.ts";
import { compareRRsets, type RRset } from "./records.ts";

/**
 * The approximate characters of a piece: enough to make the overhead of joining and writing
 * negligible.
 */
const PIECE_SIZE = 64 * 1024;

/** Yields the text of a zone in pieces: its SOA, then `rrsets`, in which that SOA is skipped. */
export function* generateMasterFile(soa: RRset, rrsets: Iterable<RRset>): Generator<string> {
  let piece = rrsetToLines(soa);
  for (const rrset of rrsets) {
    if (rrset.type === Type.SOA && equalName(rrset.owner, soa.owner)) continue;
    piece += rrsetToLines(rrset);
    if (piece.length < PIECE_SIZE) continue;
    yield piece;
    piece = "";
  }
  if (piece !== "") yield piece;
}

/** One line for each record: `www.example.org. 300 IN A 192.0.2.1`. */
export function rrsetToLines({ owner, ttl, type, rdatas, isOpaque }: RRset): string {
  if (isOpaque)
    return rdatas.map((rdata) => receivedRecordToLine({ owner, ttl, type, rdata })).join("");
  const head = `${nameToText(owner)} ${ttl} IN ${typeText(type)}`;
  let lines = "";
  for (const rdata of rdatas) lines += `${head} ${rdataToText(type, rdata)}\n`;
  return lines;
}

/**
 * Formats a record from a transfer so that it reads back unchanged. An empty SVCB hint is written
 * in the generic form, because as `auto` it would be filled in. Private types are written by
 * number, so that type 65401 does not become an ALIAS.
 */
export function receivedRecordToLine(
  record: Omit<RRset, "rdatas"> & { rdata: Uint8Array },
): string {
  const { owner, ttl, type, rdata } = record;
  if (isPrivateType(type))
    return `${nameToText(owner)} ${ttl} IN TYPE${type} ${genericText(rdata)}\n`;
  const text = awaitsHints(type, rdata) ? genericText(rdata) : rdataToText(type, rdata);
  return `${nameToText(owner)} ${ttl} IN ${typeText(type)} ${text}\n`;
}

/** A removed or added record. */
export interface DiffLine {
  readonly sign: "-" | "+";
  /** As `rrsetToLines` writes it, without the line end. */
  readonly text: string;
}

/**
 * Lists a difference record by record, in canonical order, removals before additions. Of an RRset
 * that is on both sides of `diff`, only the records that differ are listed.
 */
export function diffLines({ removed, added }: ZoneDiff): readonly DiffLine[] {
  const listLines = (rrset: RRset): readonly string[] =>
    rrsetToLines(rrset).split("\n").slice(0, -1);
  const before = new Set(removed.flatMap(listLines));
  const after = new Set(added.flatMap(listLines));
  const sides = [
    ...removed.map((rrset) => ({ rrset, sign: "-", others: after }) as const),
    ...added.map((rrset) => ({ rrset, sign: "+", others: before }) as const),
  ];
  // The sort is stable, so removals stay before additions of the same owner and type.
  return sides
    .sort((a, b) => compareRRsets(a.rrset, b.rrset))
    .flatMap(({ rrset, sign, others }) =>
      listLines(rrset).flatMap((text) => (others.has(text) ? [] : [{ sign, text }])),
    );
}
