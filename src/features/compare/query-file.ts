// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the questions for `azimuth compare --queries` from a packet capture, a dnstap file or a
 * list for dnsperf. They are counted, and returned with the most frequent first.
 *
 * Invariant
 *   bounded  Memory does not grow with the file. Of each question a fair sample of its clients is kept, and if
 *       there are too many questions the rarest are only counted.
 */
import { closeSync } from "node:fs";
import { reasonOf } from "../../base/common/reason.ts";
import { createDecoder, ENCODING_HELP } from "../../base/common/text.ts";
import { openRegular } from "../../base/system/file.ts";
import { type OctetReader, PIECE_SIZE_MAX, readerOfFile } from "../../base/system/octet-reader.ts";
import { type CapturedQuery, isCapture, readCapturedQueries } from "../../dns/formats/capture.ts";
import { Class, isMetaType, typeNumber } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { printPrefix, truncateToPrefix } from "../../steering/geo/prefix.ts";
import { isDnstap, readDnstapQueries } from "./dnstap.ts";
import type { Clients, Question } from "./types.ts";
import { UNASKED_TYPES } from "./zone-questions.ts";

export interface QueryFile {
  readonly questions: readonly Question[];
  /** The number of queries whose questions were left out as too rare. */
  readonly rare: number;
  /**
   * The number of lines without a question, and of queries whose answers may rightly differ, such
   * as ANY.
   */
  readonly skipped: number;
}

/** At the default rate, this many questions take more than an hour. */
const QUESTIONS_MAX = 200_000;
/** The most subnets that are kept. Once `ofAll` is reached, a question gets room for only one. */
const CLIENTS_MAX = { ofQuestion: 500, ofAll: 1_000_000 } as const;

/** One question, with the number of its queries and a sample of their client subnets. */
interface Tally {
  readonly name: string;
  readonly type: number;
  count: number;
  readonly subnets: string[];
}

/**
 * `client` is the address of the client, and `bits` the length of its subnet. A list has no
 * clients.
 */
type Query = Omit<CapturedQuery, "client"> & { readonly client: Uint8Array | null };

/**
 * `onRead` is called with the share of the file that has been read. A returned string is an error
 * message.
 */
export function readQueryFile(file: string, onRead: (part: number) => void): QueryFile | string {
  let [fd, size] = [-1, 0];
  try {
    fd = openRegular(file, (stats) => void (size = Number(stats.size)));
    const reader = readerOfFile(fd, (done) => onRead(done / size));

    const start = reader.peek(64);
    const isBinary = isCapture(start) || isDnstap(start);
    const readOther = isBinary ? readDnstapQueries : readListedQueries;
    const read = isCapture(start) ? readCapturedQueries : readOther;
    const counted = countQueries(read(reader));

    const count = counted.questions.reduce((sum, question) => sum + question.count, counted.rare);
    if (isBinary) return count > 0 ? counted : `${file} has no DNS query that can be compared`;
    // Any text can be read as a list. It counts as one only if at least a third of its entries are
    // usable questions.
    const isList = count > 0 && count >= counted.skipped / 2;
    return isList
      ? counted
      : `${file} is not a packet capture, a dnstap file, or a list of names and types`;
  } catch (error) {
    return `${file}: ${reasonOf(error)}`;
  } finally {
    if (fd >= 0) closeSync(fd);
  }
}

/** Reads lines with a name and a type. Yields null for a line that is not a question. */
function* readListedQueries(reader: OctetReader): Generator<Query | null> {
  const decoder = createDecoder(reader.peek(4), false);
  // The incomplete last line of a piece. Reading stops if it grows longer than a piece.
  let rest = "";
  for (let isLast = false; !isLast && rest.length <= PIECE_SIZE_MAX; ) {
    const piece = reader.take(PIECE_SIZE_MAX);
    isLast = piece.length === 0;
    const text = decoder.decode(piece, { stream: !isLast });
    if (/[\0\ufffd]/.test(text))
      throw new Error(
        `it is not a packet capture, a dnstap file, or a list that can be decoded: ${ENCODING_HELP}`,
      );

    const lines = (rest + text).split(/[\r\n]/);
    rest = isLast ? "" : lines.pop()!;
    for (const line of lines) {
      const words = line.replace(/[;#].*/, "").match(/[^\s,"]+/g);
      if (words === null) continue;
      const [name, type] = [nameFromText(words[0]), typeNumber(words[1] ?? "")];
      const isQuestion = name !== null && type >= 0 && words.length === 2;
      yield isQuestion
        ? { question: { name, type, class: Class.IN }, client: null, bits: 0 }
        : null;
    }
  }
}

/** The state of a count. */
interface Counter {
  /** By type and name. */
  tallies: Map<string, Tally>;
  rare: number;
  skipped: number;
  /** The number of subnets in all tallies. */
  subnets: number;
}

export function countQueries(
  queries: Iterable<Query | null>,
  questionsMax = QUESTIONS_MAX,
): QueryFile {
  const counter: Counter = { tallies: new Map(), rare: 0, skipped: 0, subnets: 0 };
  for (const query of queries) {
    if (query === null || !isComparable(query.question)) {
      counter.skipped += 1;
      continue;
    }

    const tally = findOrAddTally(counter, query.question, questionsMax);
    tally.count += 1;
    if (query.client !== null) sampleClient(counter, tally, query.client, query.bits);
  }

  const questions = listByCount(counter).map(({ subnets, ...tally }) => ({
    ...tally,
    clients: () => subnetsToClients(subnets),
  }));
  return { questions, rare: counter.rare, skipped: counter.skipped };
}

const isComparable = ({ type, class: kind }: Query["question"]): boolean =>
  kind === Class.IN && !isMetaType(type) && !UNASKED_TYPES.includes(type);

const listByCount = ({ tallies }: Counter): Tally[] =>
  [...tallies.values()].sort((a, b) => b.count - a.count);

function findOrAddTally(
  counter: Counter,
  question: Query["question"],
  questionsMax: number,
): Tally {
  const name = nameToText(lowerName(question.name));
  const key = `${question.type} ${name}`;
  const known = counter.tallies.get(key);
  if (known !== undefined) return known;

  if (counter.tallies.size === questionsMax) dropRarerHalf(counter);
  const tally: Tally = { name, type: question.type, count: 0, subnets: [] };
  counter.tallies.set(key, tally);
  return tally;
}

/** Makes room in a full table. The queries of the dropped questions are only counted. */
function dropRarerHalf(counter: Counter): void {
  const sorted = listByCount(counter);
  for (const { count, subnets } of sorted.splice(sorted.length >> 1)) {
    counter.rare += count;
    counter.subnets -= subnets.length;
  }
  counter.tallies = new Map(sorted.map((kept) => [`${kept.type} ${kept.name}`, kept]));
}

/** Keeps a fair sample of the clients of a question, by reservoir sampling. */
function sampleClient(
  counter: Counter,
  { subnets, count }: Tally,
  client: Uint8Array,
  bits: number,
): void {
  const hasRoom =
    subnets.length < (counter.subnets < CLIENTS_MAX.ofAll ? CLIENTS_MAX.ofQuestion : 1);
  // Without room, the new client replaces a random one, with the probability `subnets.length /
  // count`.
  const index = hasRoom ? subnets.length : Math.floor(Math.random() * count);
  if (hasRoom) counter.subnets += 1;
  if (hasRoom || index < subnets.length) subnets[index] = subnetText(client, bits);
}

const subnetText = (octets: Uint8Array, bits: number): string =>
  printPrefix(truncateToPrefix({ family: octets.length === 4 ? 4 : 6, octets }, bits));

/** Makes each distinct subnet a region of its own, with its share of the sample. */
function subnetsToClients(subnets: readonly string[]): readonly Clients[] {
  return [...Map.groupBy(subnets, (subnet) => subnet)].map(([subnet, { length }]) => {
    return { part: length / subnets.length, region: subnet, subnet: () => subnet };
  });
}
