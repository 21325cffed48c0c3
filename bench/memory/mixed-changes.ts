// SPDX-License-Identifier: Apache-2.0
/** Changes of many kinds that leave the server as large as it was. No name is used twice, so leaks add up. */
import { nextAddress, type Send } from "../changes/writers.ts";

const ROUND_CHANGES = 200;
const WRITERS = 8;

type Change = (...request: Parameters<Send>) => Promise<void>;

/** The server has the signed zone example.org. */
export async function makeMixedChanges(send: Send, from: number, to: number): Promise<void> {
  const change: Change = async (method, path, body) => {
    const status = await send(method, `/api/v1${path}`, body);
    if (status < 200 || status > 299) throw new Error(`${method} ${path}: ${status}`);
  };
  for (let done = from; done < to; done += ROUND_CHANGES) await playRound(change, `n${done}`);
}

/** Eight changes of zones and steering, and 192 of records, an eighth of them signed. */
async function playRound(change: Change, id: string): Promise<void> {
  const zone = `${id}.example`;
  const endpoint = { pop: "frankfurt", v4: "127.0.0.11" };
  const resources = [
    { kind: "pools", id, value: { endpoints: { a: endpoint } } },
    { kind: "policies", id, value: { pool: id } },
    { kind: "names", id: `${id}.example.org`, value: id },
  ];
  await change("POST", "/zones", { zone, nameservers: ["ns1.example.net"] });
  await change("POST", "/resources", { changes: resources });
  await change("PUT", `/resources/endpoints/${id}/b`, { value: { ...endpoint, v4: "127.0.0.12" } });
  await change("PATCH", `/resources/endpoints/${id}/b`, { set: { weight: 50 } });
  await change("POST", `/forced/drain?subject=${id}/b`);

  const writeRecords = async (_: unknown, writer: number): Promise<void> => {
    const apex = writer === 0 ? "example.org" : zone;
    for (let i = 0; i < 12; i += 1) {
      const path = `/zones/${apex}/records/${id}-${writer}-${i}.${apex}/A`;
      await change("PUT", path, { ttl: 60, data: [nextAddress()] });
      await change("DELETE", `${path}?force=true`);
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, writeRecords));

  await change("POST", `/forced/undrain?subject=${id}/b`);
  const deletions = resources.map(({ kind, id }) => ({ kind, id, delete: true }));
  await change("POST", "/resources?force=true", { changes: deletions });
  await change("DELETE", `/zones/${zone}?force=true`);
}
