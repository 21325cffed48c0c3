// SPDX-License-Identifier: Apache-2.0
/**
 * The zone file parser: turns octets into a zone value (value.ts) and a list of faults. An "entry"
 * is one record or directive, which parentheses may spread over several lines.
 *
 * It reads the text in pieces, because a zone of ten million records should not be in memory both
 * as text and as a value. It does no I/O: the caller provides the files of $INCLUDE. Each piece is
 * scanned in place; only an entry that is split between two pieces is copied.
 *
 * Invariants
 *   Z1  Value and faults do not depend on how the text was cut into pieces.
 *   Z2  Nothing throws, whatever the input. A broken entry gives a fault and is lost, but affects
 *       no other.
 *   Z3  At most FAULTS_MAX errors, after which nothing is read, and as many warnings; RECORDS_MAX
 *       records, FILES_MAX files, INCLUDE_DEPTH_MAX deep.
 *   Z4  $INCLUDE changes neither origin nor last owner of the including file (RFC 1035 §5.1); $TTL
 *       in an included file stays in force after it, as in BIND.
 *
 * RFC 1035 §5; RFC 2308 §4 $TTL; RFC 3597 §5 unknown types and classes.
 */
import type { Fault } from "../../base/common/faults.ts";
import { lowerName } from "../protocol/names.ts";
import {
  createTokeniser,
  Entry,
  nextEntry,
  placeInEntry,
  shiftTokens,
  startNextEntry,
  TOKEN_QUOTED,
  type Tokeniser,
} from "../protocol/tokens.ts";
import { runDirective } from "./directives.ts";
import { FAULTS_MAX } from "./fault-list.ts";
import { scanRecord } from "./record.ts";
import { explainLikelyCause } from "./slips.ts";
import {
  addFaultAt,
  captureScanContext,
  createState,
  type ScanContext,
  type ScanOptions,
  type ScanState,
  takeOctets,
} from "./state.ts";
import { RECORD_WORDS, type ZoneValue } from "./value.ts";

export type { IncludedFile, ScanContext, ScanOptions } from "./state.ts";

/**
 * The size limit of an entry with its comments. The data of a record takes at most 256 KiB of text.
 * Without a limit, a file without line ends would be buffered whole as one entry.
 */
const ENTRY_SIZE_MAX = 16 * 1024 * 1024;

/** `value` holds every record that could be read; use it only if no fault is an error. */
export interface ScanResult {
  readonly value: ZoneValue;
  readonly faults: readonly Fault[];
}

export interface Scanner {
  /** Takes the next piece. The octets may be reused afterwards. */
  push(chunk: Uint8Array): void;
  /** Ends the text. To be called once. */
  end(): ScanResult;
  /** What the entry after the last complete one inherits. */
  context(): ScanContext;
  /** The offset of that entry in the text. */
  position(): number;
  /** The line number of that entry. */
  line(): number;
}

export function createScanner(options: ScanOptions): Scanner {
  const state = createState(options, lowerName(options.apex));
  const tokeniser = createTokeniser();
  tokeniser.line = options.firstLine ?? 1;
  tokeniser.startLine = tokeniser.line;
  // The text of an entry that is still incomplete at the end of a piece.
  let pending = new Uint8Array(0);
  let pendingSize = 0;
  let pushedSize = 0;
  // A context means that this text is the middle of a file, where no byte order mark can be.
  let atStart = options.context === undefined;

  const append = (chunk: Uint8Array): void => {
    if (pendingSize + chunk.length > pending.length) {
      const next = new Uint8Array(Math.max(pendingSize + chunk.length, pending.length * 2, 4096));
      next.set(pending.subarray(0, pendingSize));
      pending = next;
    }
    pending.set(chunk, pendingSize);
    pendingSize += chunk.length;
  };

  const scan = (octets: Uint8Array, end: number, final: boolean): void => {
    if (atStart) {
      // Wait for three octets, the size of a byte order mark.
      if (end < 3 && !final) return;
      skipByteOrderMark(tokeniser, octets, end);
      atStart = false;
    }
    scanEntries(state, tokeniser, octets, end, final);
  };

  return {
    push(chunk) {
      if (state.stopped) return;

      pushedSize += chunk.length;
      // The piece can be scanned where it is, unless an incomplete entry is waiting, or the file
      // begins with too few octets to recognise a byte order mark. Otherwise it is added to
      // `pending`, which is scanned.
      const scansInPlace = pendingSize === 0 && (!atStart || chunk.length >= 3);
      if (!scansInPlace) append(chunk);
      const octets = scansInPlace ? chunk : pending;
      const end = scansInPlace ? chunk.length : pendingSize;
      scan(octets, end, false);

      // Keep the incomplete last entry for the next piece.
      const from = tokeniser.start;
      if (scansInPlace) {
        append(chunk.subarray(from));
      } else if (from > 0) {
        pending.copyWithin(0, from, pendingSize);
        pendingSize -= from;
      }
      if (from > 0) shiftTokens(tokeniser, -from);
    },
    end() {
      if (!state.stopped) scan(pending, pendingSize, true);
      return { value: buildZoneValue(state), faults: state.faults };
    },
    context: () => captureScanContext(state),
    position: () => pushedSize - pendingSize,
    line: () => tokeniser.line,
  };
}

/** Scans a text that is completely in memory. */
export function scanZone(text: Uint8Array, options: ScanOptions): ScanResult {
  const state = createState({ sizeHint: text.length, ...options }, lowerName(options.apex));
  const tokeniser = createTokeniser();
  tokeniser.line = options.firstLine ?? 1;
  if (options.context === undefined) skipByteOrderMark(tokeniser, text, text.length);
  scanEntries(state, tokeniser, text, text.length, true);
  return { value: buildZoneValue(state), faults: state.faults };
}

/**
 * Returns the fault of a text whose $GENERATE directives together exceed `sizeMax`, without
 * expanding them. A scan would first fill that much memory.
 */
export function findSizeFault(text: Uint8Array, options: ScanOptions): Fault | null {
  const { faults } = scanZone(text, { ...options, isSample: true });
  return faults.find(({ key }) => key === "ZONE_TOO_LARGE") ?? null;
}

/** Skips a UTF-8 byte order mark. */
function skipByteOrderMark(tokeniser: Tokeniser, octets: Uint8Array, end: number): void {
  if (end < 3 || octets[0] !== 0xef || octets[1] !== 0xbb || octets[2] !== 0xbf) return;
  tokeniser.at = 3;
  tokeniser.start = 3;
}

/**
 * Scans entries until the text up to `end` runs out, or a limit stops the scan. `final` means that
 * no text follows.
 */
function scanEntries(
  state: ScanState,
  tokeniser: Tokeniser,
  octets: Uint8Array,
  end: number,
  final: boolean,
): void {
  while (!state.stopped) {
    const status = nextEntry(tokeniser, octets, end, final);
    // The size of the entry, or of its part so far if it is incomplete (MORE).
    if ((status === Entry.MORE ? end : tokeniser.at) - tokeniser.start > ENTRY_SIZE_MAX) {
      addFaultAt(state, "ZONE_TOKENS", tokeniser.startLine, 1, TOO_LONG);
      state.stopped = true;
      return;
    }
    if (status === Entry.MORE || status === Entry.END) return;

    if (status !== Entry.READY) reportBrokenEntry(state, tokeniser, status);
    else if (tokeniser.list.count > 0) scanEntry(state, tokeniser);
    startNextEntry(tokeniser);
    // A file of another kind has an error in each of its lines.
    if (state.errorCount >= FAULTS_MAX) state.stopped = true;
  }
}

function scanEntry(state: ScanState, tokeniser: Tokeniser): void {
  const { list } = tokeniser;
  // A directive begins with an unquoted `$` in the first column.
  const startsWithDollar = list.octets[list.start[0]!] === 0x24;
  if (startsWithDollar && !tokeniser.blank && (list.flags[0]! & TOKEN_QUOTED) === 0)
    runDirective(state, tokeniser, scanFile);
  else scanRecord(state, tokeniser, tokeniser.startLine);
}

/** Scans an included file as a whole, with a tokeniser of its own. */
function scanFile(state: ScanState, octets: Uint8Array): void {
  const tokeniser = createTokeniser();
  skipByteOrderMark(tokeniser, octets, octets.length);
  scanEntries(state, tokeniser, octets, octets.length, true);
}

const TOO_LONG = "the entry that begins here is too long";

function reportBrokenEntry(state: ScanState, tokeniser: Tokeniser, status: Entry): void {
  const { line, column } = placeInEntry(tokeniser, tokeniser.errorAt);
  // A hint on the probable mistake, to append to the message.
  const cause = explainLikelyCause(tokeniser.list);
  switch (status) {
    case Entry.UNBALANCED_CLOSE:
      addFaultAt(state, "ZONE_PARENTHESES", line, column, `this ) has no matching (${cause}`);
      return;
    case Entry.UNCLOSED_PAREN:
      addFaultAt(state, "ZONE_PARENTHESES", line, column, `this ( is not closed${cause}`);
      return;
    case Entry.UNCLOSED_QUOTE:
      addFaultAt(
        state,
        "ZONE_QUOTE",
        line,
        column,
        `the string is not closed on this line${cause}`,
      );
      return;
    default:
      addFaultAt(state, "ZONE_TOKENS", line, column, TOO_LONG);
      return;
  }
}

function buildZoneValue(state: ScanState): ZoneValue {
  return {
    apex: state.apex,
    octets: takeOctets(state),
    records: state.records.subarray(0, state.recordCount * RECORD_WORDS),
    recordCount: state.recordCount,
    files: state.files,
  };
}
