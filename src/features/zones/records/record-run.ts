// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of `azimuth record list`, `get`, `set`, `add` and `remove`. Each turns its arguments
 * into a request to the API of the running server, and prints the reply.
 */
import { type ApiCall, type ApiDocument, apiCall } from "../../../base/common/api.ts";
import { isSubdomain, labelCount, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import type { ServerReply } from "../../../runtime/terminal/client.ts";
import { type Call, type Outcome, withServer } from "../../../runtime/terminal/command.ts";
import { askForChange, type ChangeFlags } from "../../../runtime/terminal/confirm.ts";
import { jsonText } from "../../../runtime/terminal/context.ts";
import {
  ask,
  printRefusal,
  request,
  type ServerContext,
} from "../../../runtime/terminal/request.ts";
import { paint, printable } from "../../../runtime/terminal/table.ts";
import { exitCodes } from "../../../runtime/terminal/verb-rows.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { absentText, buildChangeQuery, DRY_RUN_TEXT, warningsText } from "../text.ts";

type RecordCall = Call<{
  readonly type?: string;
  readonly find?: string;
  readonly ttl?: string;
  readonly dryRun?: true;
  readonly force?: true;
}>;
type Version = ApiDocument<"ZoneVersion">;

export function runRecordList(call: RecordCall): Outcome | Promise<Outcome> {
  const [zone, nameArgument] = call.args as [string, string | undefined];
  const name = nameArgument === undefined ? undefined : makeNameAbsolute(nameArgument, zone);
  if (name === null) return rejectName(nameArgument!);

  const { type, find } = call.options;
  const params = { zone };
  // Only the search can filter by text.
  const buildCall = (cursor: string) =>
    find
      ? apiCall("searchRecords", { params, query: { name, type, find, limit: 1000, cursor } })
      : apiCall("listRecords", { params, query: { name, type, cursor } });
  return withServer(call, (server) => printAllPages(server, buildCall));
}

/** Prints all pages of a list of RRsets, each as it arrives. JSON is printed once, at the end. */
async function printAllPages(
  server: ServerContext,
  buildCall: (cursor: string) => ApiCall<readonly RecordSet[]>,
): Promise<number> {
  const allSets: RecordSet[] = [];
  for (let cursor: string | undefined = ""; cursor !== undefined; ) {
    const reply: ServerReply<readonly RecordSet[]> = await request(server, buildCall(cursor));
    if (reply.kind !== "document") return printRefusal(server, reply);
    const sets = reply.document;

    // A set without data is a steered name, which the search also returns.
    for (const { name, type } of sets.filter(({ data }) => data.length === 0))
      server.terminal.err(`azimuth: ${printable(name)} ${type} matches too, and is steered\n`);
    if (server.json) allSets.push(...sets.filter(({ data }) => data.length > 0));
    else server.terminal.out(sets.flatMap(formatRecordLines).join(""));
    cursor = reply.next;
  }

  if (server.json) server.terminal.out(jsonText(allSets));
  return exitCodes.GOOD;
}

export function runRecordGet(call: RecordCall): Outcome | Promise<Outcome> {
  return withRecordSet(call, (server, params) =>
    ask(server, apiCall("getRecords", { params }), {
      print: ({ data }) => data.map((rdata) => `${printable(rdata)}\n`).join(""),
    }),
  );
}

export const runRecordSet = (call: RecordCall) =>
  withRecordSet(call, (server, params) =>
    sendChange(call, server, (query) =>
      apiCall("putRecords", { params, query, body: buildRequestBody(call) }),
    ),
  );

export const runRecordAdd = (call: RecordCall) =>
  withRecordSet(call, (server, params) =>
    sendChange(call, server, (query) =>
      apiCall("addRecords", { params, query, body: buildRequestBody(call) }),
    ),
  );

export function runRecordRemove(call: RecordCall): Outcome | Promise<Outcome> {
  const body = buildRequestBody(call);
  // Removing a record that does not exist makes the exit code 1.
  const code = ({ unchanged }: Version) => (unchanged ? exitCodes.NEGATIVE : exitCodes.GOOD);
  return withRecordSet(call, (server, params) =>
    body.data.length === 0
      ? sendChange(call, server, (query) => apiCall("deleteRecords", { params, query }), code)
      : sendChange(
          call,
          server,
          (query) => apiCall("removeRecords", { params, query, body }),
          code,
        ),
  );
}

function buildRequestBody({ args, options: { ttl } }: RecordCall) {
  // The data follow the three arguments zone, name and type.
  return { data: args.slice(3) as string[], ...(ttl !== undefined && { ttl: Number(ttl) }) };
}

/** Calls `run` with the RRset that the arguments name. */
function withRecordSet(
  call: RecordCall,
  run: (server: ServerContext, params: Record<"zone" | "name" | "type", string>) => Promise<number>,
): Outcome | Promise<Outcome> {
  const [zone, nameArgument, type] = call.args as [string, string, string];
  const name = makeNameAbsolute(nameArgument, zone);
  if (name === null) return rejectName(nameArgument);

  return withServer(call, (server) => run(server, { zone, name, type }));
}

const rejectName = (text: string): Outcome => ({
  misuse: `${printable(text)} is not a domain name`,
});

/**
 * Makes a name from the command line absolute, or returns null if it is invalid. A name that
 * already ends in the zone's name, such as `www.example.org` in example.org, gets no suffix, as for
 * steered names. The spelling is preserved, so that the server can refuse a name that is not ASCII.
 */
export function makeNameAbsolute(written: string, zone: string): string | null {
  const origin = nameFromText(zone)!;
  if (written === "@") return nameToText(origin);
  const parsedName = nameFromText(written);
  if (parsedName === null) return null;

  // A zone of one label is the exception: in the zone `lan`, the name `lan` means `lan.lan.`.
  const endsInZone =
    isSubdomain(parsedName, origin) &&
    (parsedName.length > origin.length || labelCount(origin) > 1);
  // A final dot that is not escaped also makes the name absolute.
  return endsInZone || /(?<!\\)\.$/.test(written) ? written : `${written}.${nameToText(origin)}`;
}

/** Sends a change of records, prints the reply, and resolves with the exit code. */
function sendChange(
  { options }: RecordCall,
  server: ServerContext,
  buildCall: (query: ChangeFlags) => ApiCall<Version>,
  code?: (version: Version) => number,
): Promise<number> {
  const print = (version: Version, colour: boolean): string => {
    const { zone, serial, servedSerial = serial, unchanged } = version;
    server.terminal.err(warningsText(version.warnings));

    // Only `record remove` chooses its own exit code.
    const isRemoval = code !== undefined;
    if (unchanged)
      return isRemoval ? "There is no such record.\n" : "The zone already has these records.\n";
    if (options.dryRun) return formatRecordDifference(version, colour) + DRY_RUN_TEXT;
    return `${printable(zone)} is served with serial ${servedSerial}.\n${absentText(version)}`;
  };
  const withFlags = (flags: ChangeFlags) => buildCall(buildChangeQuery(flags));
  return askForChange(server, options, withFlags, {
    print,
    code,
  });
}

/** Formats the records that a change removes and adds, as lines that begin with `-` and `+`. */
export function formatRecordDifference(
  { removed = [], added = [] }: Version,
  colour: boolean,
): string {
  // Returns the lines of `sets` that `others` lack, so that the unchanged records of a changed
  // RRset are not shown.
  const onlyIn = (sets: readonly RecordSet[], others: readonly RecordSet[]): string[] => {
    const otherLines = new Set(others.flatMap(formatRecordLines));
    return sets
      .flatMap(formatRecordLines)
      .flatMap((line) => (otherLines.has(line) ? [] : line.trimEnd()));
  };

  const removedLines = onlyIn(removed, added).map((line) => paint(`- ${line}`, "bad", colour));
  const addedLines = onlyIn(added, removed).map((line) => paint(`+ ${line}`, "good", colour));
  return [...removedLines, ...addedLines].map((line) => `${line}\n`).join("");
}

function formatRecordLines({ name, ttl, type, data }: RecordSet): readonly string[] {
  return data.map((rdata) => `${printable(`${name} ${ttl} IN ${type} ${rdata}`)}\n`);
}
