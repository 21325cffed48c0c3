// SPDX-License-Identifier: Apache-2.0
/**
 * The tokeniser of zone files. It splits the text into entries (a line, or several lines in
 * parentheses), and entries into tokens, without allocating strings.
 *
 * It is a state machine that can stop at any octet and continue with the next piece, because zone
 * files arrive in pieces, and a record in parentheses may be longer than one. Tokens are spans of
 * the text in flat arrays: a million records would otherwise be five million objects. Escapes are
 * left unchanged, because their meaning depends on where the token is used.
 *
 * Invariants
 *   T1  The entries of a text do not depend on where it was cut.
 *   T2  A broken entry ends at the end of its line, so that one missing quote costs one line.
 *   T3  Spans point into the octets passed last, from `Tokeniser.start` on.
 *
 * RFC 1035 §5.1: parentheses, semicolons, quotes, backslashes. A quoted string ends on its line, as
 * in BIND. `key="value"` gives two tokens, the second ADJOINED (RFC 9460 §2.1 needs to know).
 */

/** More tokens than any record needs: 65,535 empty strings of a TXT, owner, TTL, class, type. */
export const TOKENS_MAX = 65_600;

/** The token was quoted. Its span excludes the quotes. */
export const TOKEN_QUOTED = 1;
/** The token follows the previous one without a separator. */
export const TOKEN_ADJOINED = 2;
/** The token holds at least one backslash. */
export const TOKEN_ESCAPED = 4;

/** Tokens as spans of `octets`; entries from `count` on are stale. */
export interface TokenList {
  octets: Uint8Array;
  start: Int32Array;
  end: Int32Array;
  flags: Uint8Array;
  count: number;
}

/**
 * The result codes of `nextEntry`, and not an entry itself. Those from UNBALANCED_CLOSE on are
 * errors. In `Tokeniser.error`, MORE stands for "no error".
 */
export const Entry = {
  /** More octets are needed. Not returned for the final piece. */
  MORE: 0,
  /** `list` holds the tokens of one entry. */
  READY: 1,
  /** The text has ended. Returned only for the final piece. */
  END: 2,
  UNBALANCED_CLOSE: 3,
  UNCLOSED_PAREN: 4,
  UNCLOSED_QUOTE: 5,
  TOO_MANY_TOKENS: 6,
} as const;
export type Entry = (typeof Entry)[keyof typeof Entry];

/**
 * Where the tokeniser is: between tokens, in a token, in a quoted string, or skipping the rest of
 * the line.
 */
const Mode = { BETWEEN: 0, TOKEN: 1, QUOTED: 2, REST: 3 } as const;
type Mode = (typeof Mode)[keyof typeof Mode];

/** The tokeniser's whole state. `at` and `start` are offsets into the octets given last. */
export interface Tokeniser {
  readonly list: TokenList;
  at: number;
  /** The offset of the current entry. */
  start: number;
  /** Line of `start` and line of `at`, from 1. */
  startLine: number;
  line: number;
  /** Whether the entry begins with a blank, and so has no owner of its own. */
  blank: boolean;
  /** The number of open parentheses. */
  depth: number;
  /** The offset of the outermost open parenthesis. */
  parenAt: number;
  mode: Mode;
  /** The offset and the TOKEN_ flags of the token that is being scanned. */
  tokenAt: number;
  tokenFlags: number;
  /** End of the previous token or quote, to detect adjoining ones. */
  lastEnd: number;
  /** The error of the current entry; `Entry.MORE` if it has none. */
  error: Entry;
  /** The offset of the error, if there is one. */
  errorAt: number;
}

export function createTokenList(octets: Uint8Array, room = 64): TokenList {
  return {
    octets,
    start: new Int32Array(room),
    end: new Int32Array(room),
    flags: new Uint8Array(room),
    count: 0,
  };
}

export function createTokeniser(): Tokeniser {
  return {
    list: createTokenList(new Uint8Array(0)),
    at: 0,
    start: 0,
    startLine: 1,
    line: 1,
    blank: false,
    depth: 0,
    parenAt: 0,
    mode: Mode.BETWEEN,
    tokenAt: 0,
    tokenFlags: 0,
    lastEnd: -1,
    error: Entry.MORE,
    errorAt: 0,
  };
}

/** Character classes. All except KIND_PLAIN and KIND_BACKSLASH end an unquoted token. */
const KIND_PLAIN = 0;
const KIND_BLANK = 1;
const KIND_NEWLINE = 2;
const KIND_COMMENT = 3;
const KIND_OPEN = 4;
const KIND_CLOSE = 5;
const KIND_QUOTE = 6;
const KIND_BACKSLASH = 7;
const kindOf = new Uint8Array(256);
// In this order: space, tab and CR; LF; `;`; `(`; `)`; `"`; backslash.
kindOf[0x20] = kindOf[0x09] = kindOf[0x0d] = KIND_BLANK;
kindOf[0x0a] = KIND_NEWLINE;
kindOf[0x3b] = KIND_COMMENT;
kindOf[0x28] = KIND_OPEN;
kindOf[0x29] = KIND_CLOSE;
kindOf[0x22] = KIND_QUOTE;
kindOf[0x5c] = KIND_BACKSLASH;

/**
 * Scans to the end of the next entry. `octets[tokeniser.at, end)` is new text, and
 * `octets[tokeniser.start, tokeniser.at)` the text seen before (see `shiftTokens`). `final` means
 * that no text follows `end`.
 */
export function nextEntry(
  tokeniser: Tokeniser,
  octets: Uint8Array,
  end: number,
  final: boolean,
): Entry {
  tokeniser.list.octets = octets;
  if (tokeniser.at === tokeniser.start) beginEntry(tokeniser, octets, end);

  // Each round skips blanks and then scans what they led to: one token, quoted string or comment.
  // The scanners change the mode. The loop ends at the newline that ends the entry, or when the
  // text runs out.
  for (;;) {
    if (tokeniser.mode === Mode.BETWEEN) scanBetween(tokeniser, octets, end);
    if (tokeniser.mode === Mode.TOKEN) scanToken(tokeniser, octets, end, final);
    else if (tokeniser.mode === Mode.QUOTED) scanQuoted(tokeniser, octets, end);
    else if (tokeniser.mode === Mode.REST) scanRest(tokeniser, octets, end);
    // The text has run out. If the mode is still TOKEN or QUOTED before `end`, the scanner has
    // paused at a backslash whose escaped octet has not arrived.
    if (tokeniser.at >= end || tokeniser.mode === Mode.TOKEN || tokeniser.mode === Mode.QUOTED) {
      return final ? endText(tokeniser, end) : Entry.MORE;
    }
    if (tokeniser.mode === Mode.BETWEEN && octets[tokeniser.at] === 0x0a) {
      tokeniser.at += 1;
      tokeniser.line += 1;
      // Inside parentheses the entry goes on in the next line, unless it has an error (T2).
      if (tokeniser.depth > 0 && tokeniser.error === Entry.MORE) continue;
      return finishEntry(tokeniser);
    }
  }
}

function beginEntry(tokeniser: Tokeniser, octets: Uint8Array, end: number): void {
  if (tokeniser.at >= end) return;
  tokeniser.startLine = tokeniser.line;
  tokeniser.list.count = 0;
  tokeniser.lastEnd = -1;
  tokeniser.error = Entry.MORE;
  tokeniser.depth = 0;
  tokeniser.blank = octets[tokeniser.at] === 0x20 || octets[tokeniser.at] === 0x09;
}

function finishEntry(tokeniser: Tokeniser): Entry {
  tokeniser.mode = Mode.BETWEEN;
  return tokeniser.error === Entry.MORE ? Entry.READY : tokeniser.error;
}

/** Call this after an entry was used, so that the next begins where it ended. */
export function startNextEntry(tokeniser: Tokeniser): void {
  tokeniser.start = tokeniser.at;
}

/**
 * Ends the last entry of the text, which has no newline. An open quote or parenthesis is an error.
 */
function endText(tokeniser: Tokeniser, end: number): Entry {
  if (tokeniser.start >= end) return Entry.END;
  if (tokeniser.mode === Mode.TOKEN) pushToken(tokeniser, end);
  if (tokeniser.mode === Mode.QUOTED && tokeniser.error === Entry.MORE) {
    tokeniser.error = Entry.UNCLOSED_QUOTE;
    tokeniser.errorAt = tokeniser.tokenAt - 1;
  } else if (tokeniser.depth > 0 && tokeniser.error === Entry.MORE) {
    tokeniser.error = Entry.UNCLOSED_PAREN;
    tokeniser.errorAt = tokeniser.parenAt;
  }

  tokeniser.at = end;
  return finishEntry(tokeniser);
}

/** Skips blanks and parentheses. Stops at a newline, a comment or the start of the next token. */
function scanBetween(tokeniser: Tokeniser, octets: Uint8Array, end: number): void {
  let at = tokeniser.at;
  while (at < end) {
    switch (kindOf[octets[at]!]) {
      case KIND_BLANK:
        at += 1;
        break;
      case KIND_NEWLINE:
        tokeniser.at = at;
        return;
      case KIND_COMMENT:
        tokeniser.mode = Mode.REST;
        tokeniser.at = at;
        return;
      case KIND_OPEN:
        if (tokeniser.depth === 0) tokeniser.parenAt = at;
        tokeniser.depth += 1;
        at += 1;
        break;
      case KIND_CLOSE:
        if (tokeniser.depth === 0) {
          tokeniser.error = Entry.UNBALANCED_CLOSE;
          tokeniser.errorAt = at;
          tokeniser.mode = Mode.REST;
          tokeniser.at = at;
          return;
        }
        tokeniser.depth -= 1;
        at += 1;
        break;
      case KIND_QUOTE:
        tokeniser.tokenFlags = TOKEN_QUOTED | (tokeniser.lastEnd === at ? TOKEN_ADJOINED : 0);
        tokeniser.mode = Mode.QUOTED;
        tokeniser.tokenAt = at + 1;
        tokeniser.at = at + 1;
        return;
      default:
        tokeniser.tokenFlags = tokeniser.lastEnd === at ? TOKEN_ADJOINED : 0;
        tokeniser.mode = Mode.TOKEN;
        tokeniser.tokenAt = at;
        tokeniser.at = at;
        return;
    }
  }
  tokeniser.at = at;
}

/**
 * Scans an unquoted token up to its delimiter. Pauses at a backslash that is the last available
 * octet.
 */
function scanToken(tokeniser: Tokeniser, octets: Uint8Array, end: number, final: boolean): void {
  let at = tokeniser.at;
  while (at < end) {
    const kind = kindOf[octets[at]!];
    if (kind === KIND_PLAIN) {
      at += 1;
      continue;
    }
    if (kind === KIND_BACKSLASH) {
      tokeniser.tokenFlags |= TOKEN_ESCAPED;
      if (at + 1 >= end) {
        tokeniser.at = final ? end : at;
        return;
      }
      // An escaped newline still ends the line: the token is then refused where it is used.
      at += octets[at + 1] === 0x0a || octets[at + 1] === 0x0d ? 1 : 2;
      continue;
    }

    pushToken(tokeniser, at);
    tokeniser.lastEnd = at;
    tokeniser.at = at;
    // `pushToken` may have found too many tokens. After an error the rest of the line is skipped.
    tokeniser.mode = tokeniser.error === Entry.MORE ? Mode.BETWEEN : Mode.REST;
    return;
  }
  tokeniser.at = at;
}

/**
 * Scans a quoted string up to its closing quote (0x22). A newline (0x0a) before that is an error,
 * also after a backslash (0x5c). Pauses at a backslash that is the last available octet.
 */
function scanQuoted(tokeniser: Tokeniser, octets: Uint8Array, end: number): void {
  let at = tokeniser.at;
  while (at < end) {
    const octet = octets[at]!;
    if (octet === 0x22) {
      pushToken(tokeniser, at);
      tokeniser.at = at + 1;
      tokeniser.lastEnd = at + 1;
      tokeniser.mode = tokeniser.error === Entry.MORE ? Mode.BETWEEN : Mode.REST;
      return;
    }
    if (octet === 0x0a) {
      tokeniser.error = Entry.UNCLOSED_QUOTE;
      tokeniser.errorAt = tokeniser.tokenAt - 1;
      tokeniser.mode = Mode.BETWEEN;
      tokeniser.at = at;
      return;
    }
    if (octet === 0x5c) {
      tokeniser.tokenFlags |= TOKEN_ESCAPED;
      if (at + 1 >= end) break;
      at += octets[at + 1] === 0x0a ? 1 : 2;
      continue;
    }
    at += 1;
  }
  tokeniser.at = at;
}

/** Skips a comment, or the text after an error, up to the newline. */
function scanRest(tokeniser: Tokeniser, octets: Uint8Array, end: number): void {
  let at = tokeniser.at;
  while (at < end && octets[at] !== 0x0a) at += 1;
  tokeniser.at = at;
  if (at < end) tokeniser.mode = Mode.BETWEEN;
}

function pushToken(tokeniser: Tokeniser, end: number): void {
  const list = tokeniser.list;
  if (list.count === list.start.length) {
    if (list.count >= TOKENS_MAX) {
      tokeniser.error = Entry.TOO_MANY_TOKENS;
      tokeniser.errorAt = tokeniser.start;
      return;
    }
    growTokenList(list);
  }

  list.start[list.count] = tokeniser.tokenAt;
  list.end[list.count] = end;
  list.flags[list.count] = tokeniser.tokenFlags;
  list.count += 1;
}

function growTokenList(list: TokenList): void {
  const room = Math.min(list.start.length * 4, TOKENS_MAX);
  const next = createTokenList(list.octets, room);
  next.start.set(list.start);
  next.end.set(list.end);
  next.flags.set(list.flags);
  list.start = next.start;
  list.end = next.end;
  list.flags = next.flags;
}

/** Adds `delta` to all offsets, after the caller has moved the text in its buffer. */
export function shiftTokens(tokeniser: Tokeniser, delta: number): void {
  tokeniser.at += delta;
  tokeniser.start += delta;
  tokeniser.tokenAt += delta;
  tokeniser.parenAt += delta;
  tokeniser.errorAt += delta;
  if (tokeniser.lastEnd >= 0) tokeniser.lastEnd += delta;
  for (let i = 0; i < tokeniser.list.count; i += 1) {
    tokeniser.list.start[i] = tokeniser.list.start[i]! + delta;
    tokeniser.list.end[i] = tokeniser.list.end[i]! + delta;
  }
}

/** Makes the tokeniser ready for another text from its beginning. Lines count from `line`. */
export function restartTokeniser(tokeniser: Tokeniser, line: number): void {
  tokeniser.at = 0;
  tokeniser.start = 0;
  tokeniser.line = line;
  tokeniser.mode = Mode.BETWEEN;
}

/**
 * Returns line and column of an offset in the current entry. It counts newlines, so use it only for
 * faults.
 */
export function placeInEntry(
  tokeniser: Tokeniser,
  offset: number,
): { line: number; column: number } {
  const octets = tokeniser.list.octets;
  let line = tokeniser.startLine;
  let lineAt = tokeniser.start;
  for (let i = tokeniser.start; i < offset; i += 1) {
    if (octets[i] === 0x0a) {
      line += 1;
      lineAt = i + 1;
    }
  }
  return { line, column: offset - lineAt + 1 };
}
