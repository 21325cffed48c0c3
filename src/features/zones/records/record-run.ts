// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth record`. */
import type * as z from "zod";
import { isSubdomain, labelCount, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { type Call, type Outcome, withServer } from "../../../runtime/terminal/command.ts";
import { askForChange } from "../../../runtime/terminal/confirm.ts";
import { jsonText } from "../../../runtime/terminal/context.ts";
import {
  ask,
  printRefusal,
  printUnreadable,
  type Question,
  request,
  type ServerContext,
} from "../../../runtime/terminal/request.ts";
import { paint, printable } from "../../../runtime/terminal/table.ts";
import { exitCodes } from "../../../runtime/terminal/verb-rows.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { recordSetShape, zoneVersionShape } from "../../../state/documents/schemas.ts";
import { zonePath } from "../run.ts";
import { absentText, changePath, DRY_RUN_TEXT, warningsText } from "../text.ts";

type RecordCall = Call<{
  readonly type?: string;
  readonly find?: string;
  readonly ttl?: string;
  readonly dryRun?: true;
  readonly force?: true;
}>;
type Version = z.infer<typeof zoneVersionShape>;

export function runRecordList(call: RecordCall): Outcome | Promise<Outcome> {
  const [zone, written] = call.args as [string, string | undefined];
  const name = written === undefined ? undefined : absoluteName(written, zone);
  if (name === null) return noName(written!);
  const { type, find } = call.options;
  const search = find ? { find, limit: "1000" } : null;
  const query = new URLSearchParams({ ...(name && { name }), ...(type && { type }), ...search });
  const path = `${zonePath(zone)}/${find ? "search" : "records"}?${query}`;
  return withServer(call, (server) => printList(server, path));
}

async function printList(server: ServerContext, first: string): Promise<number> {
  const all: RecordSet[] = [];
  for (let path: string | undefined = first; path !== undefined; ) {
    const reply = await request(server, path);
    if (reply.kind !== "document") return printRefusal(server, reply);
    const sets = recordSetShape.array().safeParse(reply.document).data;
    if (sets === undefined) return printUnreadable(server);
    if (server.json) all.push(...sets.filter(({ data }) => data.length > 0));
    else server.terminal.out(sets.flatMap(linesOf).join(""));
    path = reply.next;
  }
  if (server.json) server.terminal.out(jsonText(all));
  return exitCodes.GOOD;
}

export function runRecordGet(call: RecordCall): Outcome | Promise<Outcome> {
  return withSet(call, (server, path) =>
    ask(server, {
      path,
      read: () => (value) => recordSetShape.safeParse(value).data ?? null,
      print: ({ data }) => data.map((one) => `${printable(one)}\n`).join(""),
    }),
  );
}

export const runRecordSet = (call: RecordCall) =>
  withSet(call, (server, path) =>
    change(call, server, { method: "PUT", path, body: bodyOf(call) }),
  );

export const runRecordAdd = (call: RecordCall) =>
  withSet(call, (server, path) =>
    change(call, server, { method: "POST", path: `${path}/add`, body: bodyOf(call) }),
  );

export function runRecordRemove(call: RecordCall): Outcome | Promise<Outcome> {
  const body = bodyOf(call);
  const code = ({ unchanged }: Version) => (unchanged ? exitCodes.NEGATIVE : exitCodes.GOOD);
  return withSet(call, (server, path) =>
    body.data.length === 0
      ? change(call, server, { method: "DELETE", path, code })
      : change(call, server, { method: "POST", path: `${path}/remove`, body, code }),
  );
}

function bodyOf({ args, options: { ttl } }: RecordCall) {
  return { data: args.slice(3), ...(ttl !== undefined && { ttl: Number(ttl) }) };
}

/** Calls `run` with the path of the RRset that the arguments name. */
function withSet(
  call: RecordCall,
  run: (server: ServerContext, path: string) => Promise<number>,
): Outcome | Promise<Outcome> {
  const [zone, written, type] = call.args as [string, string, string];
  const name = absoluteName(written, zone);
  if (name === null) return noName(written);
  const path = `${zonePath(zone)}/records/${encodeURIComponent(name)}/${encodeURIComponent(type)}`;
  return withServer(call, (server) => run(server, path));
}

const noName = (text: string): Outcome => ({ misuse: `${printable(text)} is not a domain name` });

/**
 * `www.example.org` in the zone example.org is that name, as for steered names. The text stays as it is
 * written, so that the server can refuse a name that is not ASCII.
 */
export function absoluteName(written: string, zone: string): string | null {
  const origin = nameFromText(zone)!;
  if (written === "@") return nameToText(origin);
  const whole = nameFromText(written);
  if (whole === null) return null;
  const endsInZone =
    isSubdomain(whole, origin) && (whole.length > origin.length || labelCount(origin) > 1);
  return endsInZone || /(?<!\\)\.$/.test(written) ? written : `${written}.${nameToText(origin)}`;
}

function change(
  { options }: RecordCall,
  server: ServerContext,
  question: Omit<Question<Version>, "read" | "print">,
): Promise<number> {
  const asked: Question<Version> = {
    ...question,
    read: () => (value) => zoneVersionShape.safeParse(value).data ?? null,
    print(version, colour) {
      const { zone, serial, servedSerial = serial, unchanged } = version;
      server.terminal.err(warningsText(version.warnings));
      const isRemoval = question.code !== undefined;
      if (unchanged)
        return isRemoval ? "There is no such record.\n" : "The zone already has these records.\n";
      if (options.dryRun) return differenceText(version, colour) + DRY_RUN_TEXT;
      return `${printable(zone)} is served with serial ${servedSerial}.\n${absentText(version)}`;
    },
  };
  return askForChange(server, asked, options, (flags) => changePath(question.path, flags));
}

export function differenceText({ removed = [], added = [] }: Version, colour: boolean): string {
  const onlyIn = (sets: readonly RecordSet[], others: readonly RecordSet[]): string[] => {
    const both = new Set(others.flatMap(linesOf));
    return sets.flatMap(linesOf).flatMap((line) => (both.has(line) ? [] : line.trimEnd()));
  };
  const gone = onlyIn(removed, added).map((line) => paint(`- ${line}`, "bad", colour));
  const come = onlyIn(added, removed).map((line) => paint(`+ ${line}`, "good", colour));
  return [...gone, ...come].map((line) => `${line}\n`).join("");
}

function linesOf({ name, ttl, type, data }: RecordSet): readonly string[] {
  return data.map((one) => `${printable(`${name} ${ttl} IN ${type} ${one}`)}\n`);
}
