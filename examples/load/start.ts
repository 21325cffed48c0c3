// SPDX-License-Identifier: Apache-2.0
/** `npm run example:load`: machines whose load follows the answers, and Azimuth that shares it. */
import { createServer } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { start } from "../../src/app/server/launch.ts";
import { defaultCountryFile } from "../../src/base/system/default-country.ts";
import { loadConfig } from "../../src/state/config/load.ts";
import { startClients } from "./clients.ts";

const CONFIG = join(import.meta.dirname, "azimuth.yaml");
const PORT = 8321;
const TTL_MS = 5000;
const TABLE_EVERY_MS = 5000;

const WELCOME = `
Most clients are in Germany, and ask for more than the POP in Frankfurt can take. Watch how Azimuth sends
some of them to the next POPs: the table below is printed every five seconds.

  crowd GB 3    three times as many requests from Great Britain
  crowd GB 1    as before
  quit

`;

const { value } = loadConfig(CONFIG, { defaultCountryFile: defaultCountryFile() });
if (value === null) throw new Error(`\`azimuth check ${CONFIG}\` lists the errors`);
const endpoints = value.state.pools.flatMap((pool) => pool.endpoints);
const daemon = await start(CONFIG);
await daemon.serving;
const clients = startClients(5320, "www.example.org.", TTL_MS);
for (const { v4, probeAddress } of endpoints) {
  const machine = createServer((_, response) => {
    response.end(JSON.stringify({ requests: clients.loads().get(v4!) ?? 0 }));
  });
  machine.listen(PORT, probeAddress!);
}
process.stdout.write(WELCOME);

setInterval(() => {
  const loads = clients.loads();
  const pops = Map.groupBy(endpoints, ({ pop }) => pop);
  const cells = [...pops].map(([pop, own]) => {
    const load = own.reduce((sum, { v4 }) => sum + (loads.get(v4!) ?? 0), 0);
    const capacity = own.reduce((sum, one) => sum + one.capacity, 0);
    return `${pop} ${String(Math.round((100 * load) / capacity)).padStart(3)} %`;
  });
  process.stdout.write(`${cells.join("    ")}\n`);
}, TABLE_EVERY_MS);

const input = createInterface({ input: process.stdin });
const end = async (): Promise<void> => {
  clients.close();
  await daemon.stop();
  // The sockets of the machines end with the process.
  process.exit(0);
};
input.on("line", (line) => {
  const [verb, country = "", factor = "1"] = line.trim().split(/\s+/);
  if (verb === "quit") void end();
  else if (verb !== "crowd" || !(Number(factor) >= 0) || !clients.crowd(country, Number(factor))) {
    process.stdout.write("crowd DE|GB|PL|US <factor>, or quit\n");
  }
});
process.on("SIGINT", () => void end());
process.on("SIGTERM", () => void end());
