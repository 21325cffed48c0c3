// SPDX-License-Identifier: Apache-2.0
/**
 * The handler of `azimuth dnssec import`. It collects the private keys and the apex records of the
 * former signer, and sends them to the server, or writes them to the state folder with `--offline`.
 * Only private keys that match a published DNSKEY leave this process.
 */
import { apiCall } from "../../../base/common/api.ts";
import { readRegular } from "../../../base/system/file.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import { decodeMasterFile } from "../../../dns/zone/encoding.ts";
import { receivedRecordToLine } from "../../../dns/zone/master.ts";
import {
  type Call,
  type Outcome,
  resolveArgumentPath,
  withConfig,
  withServer,
} from "../../../runtime/terminal/command.ts";
import { printDocument, refuse } from "../../../runtime/terminal/context.ts";
import { ask } from "../../../runtime/terminal/request.ts";
import { printable } from "../../../runtime/terminal/table.ts";
import { exitCodes } from "../../../runtime/terminal/verb-rows.ts";
import { dateText } from "../../../serving/sign/key-status.ts";
import { parseServer } from "../../../steering/resource/server-address.ts";
import type { ImportDocument } from "../schemas.ts";
import { type ApexRecord, parseApexRecords, queryApexRecords } from "./apex-records.ts";
import { findPrivateKeys } from "./key-files.ts";
import type { ImportRequest } from "./plan.ts";
import { privateKeyToPem } from "./private-text.ts";
import { analyzeServedKeys, matchPrivateKey, whyIncomplete } from "./served-keys.ts";

interface Options {
  readonly from?: string;
  readonly sourceSerial?: string;
  readonly offline?: true;
  readonly dryRun?: true;
}

/** A key store may have the files of thousands of zones. */
const WARNINGS_MAX = 10;

/** Matches a URL with `http://`, unless its host is a loopback address or localhost. */
const PLAIN_HTTP_TO_OTHER_HOST = /^http:\/\/(?!(?:127\.[\d.]+|localhost|\[::1\])(?:[:/]|$))/;

export async function runImport(call: Call<Options>): Promise<Outcome> {
  const { from, offline, dryRun = false, server, socket } = call.options;
  if (from === undefined)
    return { misuse: "--from must name the former signer, or a signed zone file" };
  if (offline && (server !== undefined || socket !== undefined)) {
    return {
      misuse: "--offline writes to the state folder, and cannot be used with --server or --socket",
    };
  }

  const name = lowerName(nameFromText(call.args[0]!)!);
  const apex = nameToText(name);
  const fail = (reason: string) => ({ error: `the keys of ${apex} are not imported: ${reason}` });
  const request = await buildImportRequest(call, name, from);
  if (typeof request === "string") return refuse(call, fail(request));

  const print = (document: ImportDocument): string => formatImportResult(document, call.options);
  if (offline) {
    return withConfig(call, undefined, async (config) => {
      const { importOffline } = await import("./offline.ts");
      const result = await importOffline(config, apex, request, dryRun);
      if (!("zone" in result)) return refuse(call, { ...result, ...fail(result.error) });
      printDocument(call, result, print);
      return exitCodes.GOOD;
    });
  }

  return withServer(call, async (context) => {
    if (PLAIN_HTTP_TO_OTHER_HOST.test(context.remote?.url ?? "")) {
      return refuse(
        call,
        fail("private keys must not be sent to another machine without TLS: use https://"),
      );
    }

    const input = { params: { zone: apex }, query: { dryRun }, body: request };
    const code = await ask(context, apiCall("importKeys", input), { print });
    if (code === exitCodes.UNREACHABLE && !context.remote) {
      call.terminal.err("azimuth: before the first start, use --offline\n");
    }
    return code;
  });
}

/**
 * `from` is the address of the former signer, or else the path of a signed zone file. A string
 * result is the reason for a failure, as it is for the functions called here.
 */
async function loadApexRecords(
  call: Call,
  apex: Uint8Array,
  from: string,
): Promise<ApexRecord[] | string> {
  const address = parseServer(from, 53);
  if (typeof address !== "string") return queryApexRecords(apex, address);

  const octets = readRegular(resolveArgumentPath(call, from));
  if (typeof octets === "string")
    return `it is neither an IP address nor a readable file: ${octets}`;
  const text = decodeMasterFile(octets);
  return typeof text === "string" ? text : parseApexRecords(apex, text);
}

/**
 * Builds the request from the key files and the former signer's records, and prints warnings. A
 * string result is the reason for a failure.
 */
async function buildImportRequest(
  call: Call<Options>,
  apex: Uint8Array,
  from: string,
): Promise<ImportRequest | string> {
  const paths = call.args.slice(1).map((path) => resolveArgumentPath(call, path!));
  const { keys, problems } = findPrivateKeys(nameToText(apex), paths);
  if (keys.length === 0) {
    return (
      problems.slice(0, WARNINGS_MAX).join("; ") || `there is no private key in ${paths.join(", ")}`
    );
  }

  const records = await loadApexRecords(call, apex, from);
  if (typeof records === "string") return `${from}: ${records}`;
  const served = analyzeServedKeys(apex, records);
  if (typeof served === "string") return `${from}: ${served}`;

  const candidates = keys.map((key) => ({ ...key, pairs: matchPrivateKey(served, key.pkcs8) }));
  const published = candidates.filter(({ pairs }) => pairs.length > 0);
  const reason = whyIncomplete(
    served,
    published.flatMap(({ pairs }) => pairs),
  );

  // Keys without a DNSKEY record are worth a warning only if a needed key is missing.
  const foreign = candidates.filter(({ pairs }) => pairs.length === 0 && reason !== "");
  const warnings = [
    ...problems,
    ...foreign.map(
      ({ file }) =>
        `${file}: the key is not in the DNSKEY set: it is retired, damaged, or of another zone`,
    ),
    ...candidates.flatMap(({ file, times }) =>
      [...times]
        .filter(([, secs]) => secs * 1000 > Date.now())
        .map(
          ([field, secs]) =>
            `${file}: its ${field} time, ${dateText(secs)}, is ignored: rollovers follow the signing policy`,
        ),
    ),
  ];
  const more = warnings.length > WARNINGS_MAX ? [`and ${warnings.length - WARNINGS_MAX} more`] : [];
  for (const text of [...warnings.slice(0, WARNINGS_MAX), ...more]) {
    call.terminal.err(`warning: ${printable(text)}\n`);
  }

  if (reason !== "") return reason;
  const { sourceSerial } = call.options;
  return {
    records: records.map((record) => receivedRecordToLine(record).trimEnd()),
    privateKeys: [...new Set(published.map(privateKeyToPem))],
    ...(sourceSerial !== undefined && { sourceSerial: Number(sourceSerial) }),
  };
}

function formatImportResult(document: ImportDocument, { dryRun, offline }: Options): string {
  const { zone, keys, denial, formerSerial, serial, notes } = document;
  const rows = keys.map(({ tag, role, algorithm, signsKeys, signsZone, hasDs }) => {
    const jobs = [signsKeys && "the keys", signsZone && "the zone"].filter(Boolean).join(" and ");
    return `key ${tag}: ${role.toUpperCase()}, algorithm ${algorithm}, signs ${jobs || "nothing"}${hasDs ? ", has a DS" : ""}`;
  });

  const newSerial =
    serial ?? `the serial of the unsigned zone, plus an offset above ${formerSerial}`;
  const outcome = offline ? "are imported, and are used when the server starts" : "are imported";
  const lines = [
    ...rows,
    `denial: ${denial.toUpperCase()}`,
    `serial: ${newSerial}${serial === null ? "" : `, after ${formerSerial}`}`,
    ...notes.map((text) => `note: ${text}`),
    `The keys of ${zone} ${dryRun ? "can be imported. Nothing was changed" : outcome}.`,
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}
