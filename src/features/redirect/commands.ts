// SPDX-License-Identifier: Apache-2.0
/** `azimuth select`: the endpoints that a client would be sent to. */

import { apiCall } from "../../base/common/api.ts";
import { addressCheck, nameCheck, typeCheck } from "../../runtime/terminal/checks.ts";
import { type Call, type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { ask, type ServerContext } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { ofServer } from "../../runtime/terminal/verb-rows.ts";

const verbs: readonly Verb[] = [
  {
    name: "select",
    summary: "show the best endpoints for a client",
    doc: "Prints the endpoints that this client would get now, with their addresses or records. For applications that choose a server themselves.",
    arguments: [
      {
        name: "name",
        required: true,
        check: nameCheck,
        doc: "Steered name; the final dot may be left out.",
      },
      { name: "type", required: false, check: typeCheck, doc: "RR type. Default: A, or AAAA." },
    ],
    options: [
      {
        flags: "--client <address>",
        check: addressCheck,
        doc: "Address of the client.",
        required: true,
      },
      ...ofServer,
    ],
    negative: "the name is not steered, or has no endpoint for this client",
    examples: [
      { line: "azimuth select www.example.org --client 192.0.2.1", doc: "where this client goes" },
    ],
    run: (call: Call<{ readonly client: string }>) =>
      withServer(call, (server) =>
        runSelect(server, call.args[0]!, call.options.client, call.args[1] ?? ""),
      ),
  },
];

export const commands: Commands = { heading: "Clients and endpoints", verbs };

function runSelect(
  context: ServerContext,
  name: string,
  client: string,
  type: string,
): Promise<number> {
  return ask(context, apiCall("select", { query: { name, client, type } }), {
    print: ({ endpoints, ttlSecs }) => {
      const lines = endpoints.map(({ endpoint, pop, v4, v6, target, records }) => {
        const addresses = [v4, v6, target].filter((address) => address !== null).join(" ");
        const answer = records?.join(", ") ?? addresses;
        return `${printable(`${answer}  ${endpoint} at ${pop}`)}\n`;
      });
      return `${lines.join("")}valid for ${ttlSecs} s\n`;
    },
  });
}
