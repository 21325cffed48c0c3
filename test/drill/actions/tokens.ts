// SPDX-License-Identifier: Apache-2.0
/** Makes and revokes tokens of the API, and signs in by a link. */
import { Broken, eventually, forAll, type Objection } from "../patience.ts";
import { outcomeOf, serversBoundBy } from "../records.ts";
import type { Row } from "../row.ts";
import { api, type Server } from "../server.ts";
import { deciders, type World } from "../world.ts";

const PATH = "/api/v1/tokens";

async function treats(server: Server, token: string, isValid: boolean): Promise<Objection> {
  const { status } = await api(server, "GET", "/api/v1/caller", undefined, token);
  // A server that gets many wrong tokens replies with 429.
  const isWrong = isValid ? status === 401 || status === 429 : status === 200;
  return isWrong
    ? `${server.name} replies ${status} to a ${isValid ? "valid" : "revoked"} token`
    : null;
}

/** False while the server does not answer for its tokens. */
const hasTokens = async (server: Server) => (await api(server, "GET", PATH)).status === 200;

/** When the troubles have ended. A restore may lose a token, but not its revocation. */
export async function revokedTokensStayRevoked({ model, servers }: World): Promise<void> {
  await eventually("D1", "a revoked token is refused", () =>
    forAll(servers, (server) => forAll(model.revokedTokens, (one) => treats(server, one, false))),
  );
}

/** Null if the change was not acknowledged. */
async function change(world: World, server: Server, method: string, path: string, body?: object) {
  const reply = await api(server, method, path, body);
  world.note(`${server.name}: ${method} ${path} → ${reply.status}`);
  const { result } = outcomeOf(reply);
  if (result === "failed") world.failures.push(`${method} ${path} on ${server.name}`);
  if (result !== "done") return null;
  const { token, unserved } = JSON.parse(reply.text);
  const absent = unserved.map(({ name }: { name: string }) => name);
  return { token, bound: serversBoundBy(world, [{ server, text: "", result, absent }]) };
}

async function expect(servers: readonly Server[], token: string, isValid: boolean): Promise<void> {
  const objection = await forAll(servers, async (one) =>
    (await hasTokens(one)) ? treats(one, token, isValid) : null,
  );
  if (objection !== null) throw new Broken("D2", "a change of tokens is in force", objection);
}

export const tokenActions: readonly Row[] = [
  {
    name: "sign in by a link",
    async run(world, dice) {
      const server = dice.pick(world.servers);
      const made = await api(server, "POST", "/api/v1/links");
      if (made.status !== 201) return false;

      const secret = JSON.parse(made.text).url.split("#link=")[1];
      const signIn = () => api(server, "POST", "/api/v1/sessions", { secret });
      const statuses = [(await signIn()).status, (await signIn()).status];
      world.note(`${server.name}: two sign-ins by one link → ${statuses}`);
      if (statuses.every((status) => status === 201))
        throw new Broken("D2", "a link signs in once", `${server.name} accepts it twice`);
      return true;
    },
  },
  {
    name: "make and revoke a token",
    async run(world, dice) {
      const [maker, revoker] = [dice.pick(deciders(world)), dice.pick(deciders(world))];
      if (maker === undefined || revoker === undefined) return false;
      const name = `t${dice.seed()}`;
      const made = await change(world, maker, "POST", PATH, { name, role: "read" });
      if (made === null) return true;
      await expect(made.bound, made.token, true);
      const revoked = await change(world, revoker, "DELETE", `${PATH}/${name}`);
      if (revoked === null) return true;
      world.model.revokedTokens.push(made.token);
      await expect(revoked.bound, made.token, false);
      return true;
    },
  },
];
