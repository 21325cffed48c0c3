// SPDX-License-Identifier: Apache-2.0
/** The commands for sessions: `azimuth console` and `azimuth session <verb>`. Their handlers are in run.ts. */
import { type Commands, lazy } from "../../runtime/terminal/command.ts";
import { ofServer } from "../../runtime/terminal/verb-rows.ts";

const handlers = () => import("./run.ts");

export const commands: Commands = {
  heading: "Configuration",
  groups: [
    {
      name: "session",
      summary: "list and end sessions of the console",
      doc: "Each sign-in by a link or by OpenID Connect starts a session. It is valid only on the server where the user signed in.",
    },
  ],
  verbs: [
    {
      name: "console",
      summary: "print a link that signs in to the console",
      doc: "The link works once, within 15 minutes, and gives the role `admin` for 8 hours, or until the server restarts.",
      arguments: [],
      options: ofServer,
      negative: "the server has no console, or the request was refused",
      examples: [{ line: "azimuth console", doc: "then open the link in a browser" }],
      run: lazy(async () => (await handlers()).runConsole),
    },
    {
      name: "session list",
      summary: "list the sessions on this server",
      doc: "Prints user, role, address, start and expiry of each session. Without the role `admin`, a token sees none.",
      arguments: [],
      options: ofServer,
      negative: "the request was refused",
      examples: [{ line: "azimuth session list", doc: "show who is signed in" }],
      run: lazy(async () => (await handlers()).runList),
    },
    {
      name: "session end",
      summary: "end all sessions of a user",
      doc: "Ends them on all servers and followers, says how many there were, and names the servers that could not be reached. The user can sign in again while the provider allows it.",
      arguments: [
        {
          name: "user",
          required: true,
          doc: "Email address, user name or subject, in any letter case.",
        },
      ],
      options: ofServer,
      negative: "another server may still have a session of the user",
      examples: [{ line: "azimuth session end alice@example.org", doc: "sign her out everywhere" }],
      run: lazy(async () => (await handlers()).runEnd),
    },
  ],
};
