// SPDX-License-Identifier: Apache-2.0
/**
 * Executes the directives of a zone file for the scanner: $ORIGIN, $TTL, $INCLUDE and $GENERATE.
 *
 * An unknown directive is an error and is not skipped: its effect on the records below is unknown,
 * and a zone that is only partly understood is worse than the last good one.
 *
 * RFC 1035 §5.1 $ORIGIN, $INCLUDE; RFC 2308 §4 $TTL.
 */
import { tokenText, tokenTtl, writeDecoded } from "../protocol/fields.ts";
import { NAME_SIZE_MAX, nameErrorText, writeName } from "../protocol/names.ts";
import { beginRdata, RDATA_SIZE_MAX } from "../protocol/sink.ts";
import type { Tokeniser } from "../protocol/tokens.ts";
import { runGenerateDirective } from "./generate.ts";
import { addFault, FILES_MAX, INCLUDE_DEPTH_MAX, type ScanState, setOrigin } from "./state.ts";

/** Scans an included file. `scan.ts` passes it in, since importing it would form a cycle. */
export type ScanFile = (s: ScanState, octets: Uint8Array) => void;

/**
 * Executes the directive whose tokens the tokeniser holds. Token 0 is its name. The number passed
 * to `addFault` is the token at which the fault is shown.
 */
export function runDirective(state: ScanState, tokeniser: Tokeniser, scanFile: ScanFile): void {
  const count = tokeniser.list.count;
  switch (tokenText(tokeniser.list, 0).toUpperCase()) {
    case "$ORIGIN": {
      if (count !== 2) {
        reportArgumentCount(state, tokeniser, "one name");
        return;
      }
      const origin = readNameToken(state, tokeniser, 1);
      if (origin !== null) setOrigin(state, origin);
      return;
    }
    case "$TTL": {
      if (count !== 2) {
        reportArgumentCount(state, tokeniser, "one TTL");
        return;
      }
      const ttl = tokenTtl(tokeniser.list, 1);
      if (ttl < 0)
        addFault(state, tokeniser, "ZONE_TTL", 1, `${tokenText(tokeniser.list, 1)} is not a TTL`);
      else state.ttlDefault = ttl;
      return;
    }
    case "$INCLUDE":
      if (count !== 2 && count !== 3) {
        reportArgumentCount(state, tokeniser, "a file name and an optional origin");
        return;
      }
      runInclude(state, tokeniser, scanFile);
      return;
    case "$GENERATE":
      runGenerateDirective(state, tokeniser);
      return;
    default:
      addFault(
        state,
        tokeniser,
        "ZONE_DIRECTIVE",
        0,
        `${tokenText(tokeniser.list, 0)} is not supported`,
      );
  }
}

function reportArgumentCount(state: ScanState, tokeniser: Tokeniser, wanted: string): void {
  addFault(
    state,
    tokeniser,
    "ZONE_DIRECTIVE",
    0,
    `${tokenText(tokeniser.list, 0)} takes ${wanted}`,
  );
}

/** Parses a token as a name relative to the origin. On error it adds a fault and returns null. */
function readNameToken(state: ScanState, tokeniser: Tokeniser, index: number): Uint8Array | null {
  const { list } = tokeniser;
  const out = new Uint8Array(NAME_SIZE_MAX + 2);
  const start = list.start[index]!;
  const size = writeName(list.octets, start, list.end[index]!, state.sink.origin, out, 0);
  if (size >= 0) return out.slice(0, size);
  addFault(state, tokeniser, "ZONE_DIRECTIVE", index, nameErrorText(size));
  return null;
}

/** Returns a token as text with its escapes resolved, or null if an escape is invalid. */
function readPathToken(state: ScanState, tokeniser: Tokeniser, index: number): string | null {
  const { sink } = state;
  // The free end of the output buffer serves as scratch space, and is given back below.
  beginRdata(sink);
  const from = sink.at;
  const size = writeDecoded(tokeniser.list, index, sink, RDATA_SIZE_MAX);
  sink.at = from;
  return size < 0 ? null : new TextDecoder().decode(sink.octets.slice(from, from + size));
}

/** Scans the file of `$INCLUDE file [origin]` in place of the directive. */
function runInclude(state: ScanState, tokeniser: Tokeniser, scanFile: ScanFile): void {
  const path = readPathToken(state, tokeniser, 1);
  if (path === null) {
    addFault(state, tokeniser, "ZONE_INCLUDE", 1, "the file name has a bad escape");
    return;
  }

  const { open } = state.options;
  if (open === undefined) {
    addFault(state, tokeniser, "ZONE_INCLUDE", 1, "$INCLUDE is not possible here");
    return;
  }
  if (state.depth >= INCLUDE_DEPTH_MAX) {
    addFault(
      state,
      tokeniser,
      "ZONE_INCLUDE",
      1,
      `$INCLUDE is nested more than ${INCLUDE_DEPTH_MAX} files deep`,
    );
    return;
  }
  if (state.files.length >= FILES_MAX) {
    addFault(state, tokeniser, "ZONE_INCLUDE", 1, `the zone includes more than ${FILES_MAX} files`);
    return;
  }

  const origin =
    tokeniser.list.count === 3 ? readNameToken(state, tokeniser, 2) : state.sink.origin;
  if (origin === null) return;
  // `open` returns a fault (which has a `key`), the file with its name, or its bare octets.
  const opened = open(path, state.files[state.file]!);
  if ("key" in opened) {
    addFault(state, tokeniser, opened.key, 1, opened.detail);
    return;
  }

  // File, origin and owner are restored after the included file.
  const { file, ownerAt, ownerSize } = state;
  const outerOrigin = state.sink.origin;
  state.file = state.files.length;
  state.files.push("name" in opened ? opened.name : path);
  state.depth += 1;
  setOrigin(state, origin);
  scanFile(state, "name" in opened ? opened.octets : opened);

  setOrigin(state, outerOrigin);
  state.depth -= 1;
  state.file = file;
  state.ownerAt = ownerAt;
  state.ownerSize = ownerSize;
}
