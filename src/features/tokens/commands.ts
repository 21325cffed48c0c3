// SPDX-License-Identifier: Apache-2.0
/** The commands for tokens: `azimuth token <verb>`. Their handlers are in run.ts. */

import { durationCheck } from "../../runtime/terminal/checks.ts";
import { type Commands, lazy } from "../../runtime/terminal/command.ts";
import { ofServer } from "../../runtime/terminal/verb-rows.ts";
import { roles } from "../../state/documents/roles.ts";

const handlers = () => import("./run.ts");

const name = { name: "name", required: true, doc: "Name of the token, as the audit log shows it." };

export const commands: Commands = {
  heading: "Configuration",
  groups: [
    {
      name: "token",
      summary: "make and revoke tokens of the API",
      doc: "Tokens give access to the API and the console. They are valid on all servers and followers of a cluster.",
    },
  ],
  verbs: [
    {
      name: "token add",
      summary: "make a token",
      doc: "Prints the token, and nothing else, to standard output. Only its hash is stored, so it cannot be shown again.",
      arguments: [name],
      options: [
        { flags: "--role <role>", doc: "What the token may do.", choices: roles, required: true },
        {
          flags: "--zones <patterns>",
          doc: "Limit it to the records of these zones, separated by commas. `*` stands for one label.",
        },
        {
          flags: "--for <duration>",
          doc: "It expires after this time, such as 12h or 90d.",
          check: durationCheck,
        },
        ...ofServer,
      ],
      negative: "the name is in use, or the server cannot store changes at the moment",
      examples: [
        { line: "azimuth token add alice --role admin", doc: "to sign in to the console" },
        {
          line: "azimuth token add deploy --role operate --zones example.org --for 90d",
          doc: "for a script that changes one zone",
        },
      ],
      run: lazy(async () => (await handlers()).runAdd),
    },
    {
      name: "token list",
      summary: "list the tokens",
      doc: "Prints name, role, zones and expiry of each token, also of those in `node.apiAccess`.",
      arguments: [],
      options: ofServer,
      negative: "the request was refused",
      examples: [{ line: "azimuth token list", doc: "show who has access" }],
      run: lazy(async () => (await handlers()).runList),
    },
    {
      name: "token revoke",
      summary: "revoke a token",
      doc: "Returns when all servers and followers refuse the token, and names those that could not be reached. Repeat it to check them again. It cannot be undone.",
      arguments: [name],
      options: ofServer,
      negative:
        "there is no such token, the server cannot store changes at the moment, or another server may still accept the token",
      examples: [{ line: "azimuth token revoke alice", doc: "end its access" }],
      run: lazy(async () => (await handlers()).runRevoke),
    },
  ],
};
