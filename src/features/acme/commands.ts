// SPDX-License-Identifier: Apache-2.0
/** The commands for ACME challenges: `azimuth acme <verb>`. */

import { describeAbsentServers } from "../../base/common/absent-text.ts";
import { apiCall } from "../../base/common/api.ts";
import { durationCheck, nameCheck } from "../../runtime/terminal/checks.ts";
import { type Call, type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { ask, type ServerContext } from "../../runtime/terminal/request.ts";
import { cell, printable, tableText } from "../../runtime/terminal/table.ts";
import { type ArgumentRow, type GroupRow, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { toChallengeOwner } from "../../state/documents/challenge-name.ts";
import type { ChallengeStatus } from "../../state/documents/documents.ts";

const group: GroupRow = {
  name: "acme",
  summary: "answer DNS challenges of certificate authorities",
  doc: "Adds and removes the TXT records of ACME challenges (dns-01). A record expires unless it is removed first.",
};

const domain: ArgumentRow = {
  name: "name",
  required: true,
  check: nameCheck,
  doc: "Name of the certificate, such as www.example.org or *.example.org, or of the record, as `azimuth acme list` prints it.",
};
const value: ArgumentRow = {
  name: "value",
  required: true,
  doc: "Value of the TXT record, 43 characters that the ACME client prints.",
};

const refusalText = "no zone of the server has the name, or the zone cannot be changed there";

const verbs: readonly Verb[] = [
  {
    name: "acme add",
    summary: "add the record of a challenge",
    doc: "Returns when the record is served. A name can have several records at a time.",
    arguments: [domain, value],
    options: [
      {
        flags: "--for <duration>",
        check: durationCheck,
        doc: "The record is removed after this time, such as 15m or 2h.",
        default: "1h",
      },
      ...ofServer,
    ],
    negative: refusalText,
    examples: [
      {
        line: 'azimuth acme add "$CERTBOT_DOMAIN" "$CERTBOT_VALIDATION"',
        doc: "in a hook of certbot",
      },
    ],
    run: (call: Call<{ readonly for: string }>) =>
      withServer(call, (server) =>
        runAcmeAdd(server, call.args[0]!, call.args[1]!, call.options.for),
      ),
  },
  {
    name: "acme remove",
    summary: "remove the record of a challenge",
    doc: "Removes the record before it expires.",
    arguments: [domain, value],
    options: ofServer,
    negative: refusalText,
    examples: [
      {
        line: 'azimuth acme remove "$CERTBOT_DOMAIN" "$CERTBOT_VALIDATION"',
        doc: "in the cleanup hook of certbot",
      },
    ],
    run: (call) =>
      withServer(call, (server) => runAcmeRemove(server, call.args[0]!, call.args[1]!)),
  },
  {
    name: "acme list",
    summary: "show the records of challenges",
    doc: "Prints the name, value and expiry of each record.",
    arguments: [],
    options: ofServer,
    negative: null,
    examples: [{ line: "azimuth acme list", doc: "all records that are served now" }],
    run: (call) => withServer(call, runAcmeList),
  },
];

export const commands: Commands = {
  heading: "Zones",
  groups: [group],
  verbs,
  prepare: moveValueToEnd,
};

/**
 * Moves the value of a challenge behind `--` if it begins with a hyphen, as one in 64 does, because
 * the parser would take it for an option. The value is recognized by its form, 43 characters of
 * base64url.
 */
function moveValueToEnd(words: readonly string[]): readonly string[] {
  if (words[0] !== "acme" || words.includes("--")) return words;
  const valueIndex = words.findLastIndex((word) => /^-[\w-]{42}$/.test(word));
  return valueIndex < 0 ? words : [...words.toSpliced(valueIndex, 1), "--", words[valueIndex]!];
}

function runAcmeAdd(
  context: ServerContext,
  name: string,
  value: string,
  duration: string,
): Promise<number> {
  const body = { fqdn: toChallengeOwner(name), value, for: duration };
  return ask(context, apiCall("presentChallenge", { body }), {
    print: ({ name, until, warnings = [], ...servers }) => {
      const lines = [
        [`${name} is served until ${until}.`, ...describeAbsentServers(servers)].join(" "),
        ...warnings.map((warning) => `warning: ${warning}`),
      ];
      return lines.map((line) => `${printable(line)}\n`).join("");
    },
  });
}

function runAcmeRemove(context: ServerContext, name: string, value: string): Promise<number> {
  const body = { fqdn: toChallengeOwner(name), value };
  return ask(context, apiCall("cleanupChallenge", { body }), {
    print: ({ name, missing = false }) => {
      const result = missing
        ? "has no such value: nothing was removed"
        : "no longer has this value";
      return `${printable(`${name} ${result}.`)}\n`;
    },
  });
}

function runAcmeList(context: ServerContext): Promise<number> {
  return ask(context, apiCall("listChallenges"), {
    print: formatChallenges,
  });
}

function formatChallenges(list: readonly ChallengeStatus[], colour: boolean): string {
  if (list.length === 0) return "There are no challenges.\n";
  return tableText(
    [{ heading: "NAME" }, { heading: "VALUE" }, { heading: "UNTIL" }],
    list.map(({ name, value, until }) => [cell(name, "bold"), cell(value), cell(until, "dim")]),
    colour,
  );
}
