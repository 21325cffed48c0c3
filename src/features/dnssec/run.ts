// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of the commands `azimuth dnssec ...`, except `import`. Each sends a request to the
 * server's API and prints the reply; only `export --private` reads the state folder.
 */
import { type ApiCall, apiCall, type BodyOf } from "../../base/common/api.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import {
  type Call,
  type Outcome,
  resolveArgumentPath,
  withConfig,
  withServer,
} from "../../runtime/terminal/command.ts";
import { printDocument, refuse } from "../../runtime/terminal/context.ts";
import { ask, fetchDocument } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { DnssecDocument } from "./schemas.ts";
import {
  formatDsRecords,
  formatPublicKeyRecords,
  formatSignedZone,
  formatSignedZones,
  whyNoDs,
} from "./text.ts";

const joinLines = (lines: readonly string[]): string =>
  lines.map((line) => `${printable(line)}\n`).join("");

const chooseExitCode = (...zones: readonly DnssecDocument[]): number =>
  zones.some(({ problems }) => problems.length > 0) ? exitCodes.NEGATIVE : exitCodes.GOOD;

export function runStatus(call: Call): Promise<Outcome> {
  const [zone] = call.args;
  return withServer(call, (server) => {
    if (zone !== undefined) {
      return ask(server, apiCall("getDnssec", { params: { zone } }), {
        print: formatSignedZone,
        code: chooseExitCode,
      });
    }
    return ask(server, apiCall("listDnssec"), {
      print: formatSignedZones,
      code: (zones) =>
        zones.reduce((code, document) => Math.max(code, chooseExitCode(document)), 0),
    });
  });
}

export function runDs(call: Call): Promise<Outcome> {
  return printRecords(call, formatDsRecords, whyNoDs);
}

export function runRoll(call: Call): Promise<Outcome> {
  const [zone, key] = call.args as [string, BodyOf<"rollKey">["key"]];
  return postZoneChange(call, apiCall("rollKey", { params: { zone }, body: { key } }));
}

export function runAbort(call: Call): Promise<Outcome> {
  return postZoneChange(call, apiCall("abortRollover", { params: { zone: call.args[0]! } }));
}

export function runForget(call: Call<{ readonly force?: boolean }>): Promise<Outcome> {
  const zone = call.args[0]!;
  return withServer(call, (server) =>
    ask(server, apiCall("forgetKeys", { params: { zone }, query: { force: call.options.force } }), {
      print: () => joinLines([`The keys of ${zone} are retired. Its DS is left as it is.`]),
    }),
  );
}

export function runConfirm(call: Call<{ readonly ttl?: string }>): Outcome | Promise<Outcome> {
  const [statement, name] = call.args;
  const { ttl } = call.options;
  if (statement === "ds" || statement === "no-ds") {
    if (name === undefined || nameFromText(name) === null)
      return { misuse: `\`confirm ${statement}\` needs the name of a zone` };
    const body = {
      ds: statement === "ds" ? "seen" : "gone",
      ...(ttl && { ttlSecs: Number(ttl) }),
    } as const;
    return postZoneChange(call, apiCall("confirmDs", { params: { zone: name }, body }));
  }

  if (ttl !== undefined) return { misuse: "--ttl is allowed only with ds and no-ds" };
  if ((statement === "clock") !== (name === undefined)) {
    return {
      misuse:
        statement === "clock"
          ? "`confirm clock` takes no name"
          : "`confirm absent` needs the name of a server",
    };
  }

  const message = name
    ? `Key rollovers no longer wait for ${name}.`
    : "The clock is trusted for signing.";
  const confirmation =
    name === undefined
      ? apiCall("confirmClock")
      : apiCall("confirmAbsent", { body: { server: name } });
  return withServer(call, (server) =>
    ask(server, confirmation, { print: () => joinLines([message]) }),
  );
}

export function runExport(call: Call<{ readonly private?: string }>): Outcome | Promise<Outcome> {
  const { private: folder, server, socket } = call.options;
  if (folder === undefined) {
    return printRecords(call, formatPublicKeyRecords, ({ zone }) => `${zone} has no keys`);
  }

  if (server !== undefined || socket !== undefined) {
    return {
      misuse:
        "--private reads the state folder, so run it on a server that has the keys, without --server or --socket",
    };
  }

  const apex = nameToText(lowerName(nameFromText(call.args[0]!)!));
  return withConfig(call, undefined, async (config) => {
    const { exportKeys } = await import("./export-keys.ts");
    const written = exportKeys(config, apex, resolveArgumentPath(call, folder));
    if ("error" in written) return refuse(call, written);
    printDocument(call, written, ({ files }) => joinLines(files));
    return exitCodes.GOOD;
  });
}

function postZoneChange(call: Call, change: ApiCall<DnssecDocument>): Promise<Outcome> {
  return withServer(call, (server) => ask(server, change, { print: formatSignedZone }));
}

/**
 * Prints some records of a zone, or fails with `whyNone` if there are none. Only records go to the
 * standard output, so that it can be piped to another program. Warnings go to the standard error.
 */
function printRecords(
  call: Call,
  selectRecords: (zone: DnssecDocument) => readonly string[],
  whyNone: (zone: DnssecDocument) => string,
): Promise<Outcome> {
  return withServer(call, async (server) => {
    const reply = await fetchDocument(
      server,
      apiCall("getDnssec", { params: { zone: call.args[0]! } }),
    );
    if ("code" in reply) return reply.code;

    const zone = reply.document;
    const records = selectRecords(zone);
    printDocument(call, { zone: zone.zone, records }, () => joinLines(records));
    call.terminal.err(joinLines(zone.problems.map((text) => `warning: ${text}`)));
    return records.length > 0 ? exitCodes.GOOD : refuse(call, { error: whyNone(zone) });
  });
}
