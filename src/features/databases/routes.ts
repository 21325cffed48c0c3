// SPDX-License-Identifier: Apache-2.0
/**
 * Geographic databases over HTTP: a job on another machine sends a new version as the body of one
 * request, so that curl is enough. The reply comes when the version is in use or refused.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { list, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import type {
  DatabaseChange,
  DatabaseReply,
  DatabaseRequest,
} from "../../state/documents/databases.ts";
import { type Databases, service } from "./service.ts";

const route = routeOf(service);

const PATH = "/api/v1/databases";
/** The value of Retry-After while the server is busy. A comparison takes seconds. */
const RETRY_SECS = 30;

const flag = z.enum(["true", "false"]).default("false");
const force = flag.describe("Use the new version even if it moves many clients.");
const dryRun = flag.describe("Change nothing, only show which clients the new version would move.");

const putQuery = deferStrictObject(() => ({
  sha256: z
    .string()
    .regex(/^[0-9a-fA-F]{64}$/, "is not a SHA-256 digest in hexadecimal")
    .describe("SHA-256 of the file that is sent."),
  force,
  dryRun,
}));

const params = { database: "Name of the database in `node.databases`." };
const unknown = one("Problem", "There is no such database in `node.databases`.", 404);
const refused = one(
  "Problem",
  "The new version was refused, see `detail`. The present one stays.",
  422,
);
const busy = one("Problem", "The server is busy with another update. Try again later.", 503);

export const routes: readonly RouteRow[] = [
  route({
    id: "listDatabases",
    method: "GET",
    role: "read",
    path: PATH,
    doc: "The geographic databases that the server updates, with the result of the last update.",
    query: noQuery,
    replies: [list("Database", "The databases.")],
    handle: (databases) => jsonReply(databases.list()),
  }),
  route({
    id: "putDatabase",
    method: "PUT",
    role: "operate",
    path: `${PATH}/:database`,
    doc: "Sends a new version of a geographic database. It is checked and compared like a download.",
    params,
    upload: "The new version: MMDB, `.gz` or `.tar.gz`, at most 2 GiB.",
    query: putQuery,
    replies: [
      one("DatabaseChange", "The new version is in use. For a dry run: what it would change."),
      unknown,
      refused,
      busy,
    ],
    async handle(databases, { sha256, force, dryRun }, { params, upload = emptyUpload() }) {
      const isDry = dryRun === "true";
      const offer = { sha256: sha256.toLowerCase(), force: force === "true", dryRun: isDry };
      const id = params["database"]!;
      return outcomeToReply(id, await databases.put({ id, content: upload, ...offer }), isDry);
    },
  }),
  route({
    id: "updateDatabase",
    method: "POST",
    role: "operate",
    path: `${PATH}/:database/update`,
    doc: "Downloads the new version of a geographic database now. The reply is sent when it is in use or refused.",
    params,
    query: z.strictObject({ force, dryRun }),
    replies: [one("DatabaseChange", "The result of the update."), unknown, refused, busy],
    handle: (databases, query, { params }) => handleChange(databases, "update", params, query),
  }),
  route({
    id: "rollbackDatabase",
    method: "POST",
    role: "operate",
    path: `${PATH}/:database/rollback`,
    doc: "Returns to the previous version of a geographic database. A second call undoes the first.",
    params,
    query: noQuery,
    replies: [
      one("DatabaseChange", "The previous version is in use."),
      unknown,
      one("Problem", "There is no previous version.", 422),
    ],
    handle: (databases, _, { params }) => handleChange(databases, "rollback", params),
  }),
];

async function handleChange(
  databases: Databases,
  action: DatabaseRequest["action"],
  { database: id = "" }: Readonly<Record<string, string>>,
  query: Partial<Readonly<Record<"force" | "dryRun", string>>> = {},
): Promise<Reply> {
  const options = { force: query.force === "true", dryRun: query.dryRun === "true" };
  return outcomeToReply(id, await databases.change({ id, action, ...options }), options.dryRun);
}

async function* emptyUpload(): AsyncGenerator<Uint8Array> {}

/**
 * Ends a text with exactly one full stop. Some details end with the name of a zone, which has one
 * already.
 */
const sentence = (text: string): string => `${text.replace(/\.$/, "")}.`;

function outcomeToReply(id: string, outcome: DatabaseReply, isDry: boolean): Reply {
  switch (outcome.result) {
    case "unknown":
      return problemReply(404, `There is no database ${id} in node.databases.`);
    case "busy": {
      const reply = problemReply(503, "The server is busy with another update. Try again later.");
      return { ...reply, headers: { "retry-after": String(RETRY_SECS) } };
    }
    case "failed":
      return problemReply(422, sentence(`The database was not changed: ${outcome.detail}`));
    case "refused":
      // A dry run reports a refusal as an ordinary result.
      if (isDry) break;
      return problemReply(
        422,
        sentence(`The new version was refused (force=true uses it anyway): ${outcome.detail}`),
      );
  }

  const { result, detail, report } = outcome;
  const cases = (report?.cases ?? []).map(({ names, policies, moved, pops, moves, moreMoves }) => ({
    names,
    // The policies before and after are the same, since only the database has changed.
    policy: policies[1],
    moved,
    moves,
    moreMoves,
    pops: pops.map(({ pop, before, after }) => ({ pop, before, after })),
  }));
  return jsonReply({ result, detail, cases } satisfies DatabaseChange);
}
