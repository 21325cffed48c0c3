// SPDX-License-Identifier: Apache-2.0
/** `npm start`: three small web servers that stand for POPs, and Azimuth in front of them. */
import { join } from "node:path";
import { runExample } from "../run.ts";

const WELCOME = `
Azimuth answers on 127.0.0.1:5300. The name www.example.org has three POPs: fra (Frankfurt), iad (Washington) and
sin (Singapore). In a second terminal, ask as a client in the United States and in Germany:

  dig @127.0.0.1 -p 5300 www.example.org A +short +subnet=8.8.8.0/24       198.51.100.1, which is iad
  dig @127.0.0.1 -p 5300 www.example.org A +short +subnet=85.214.0.0/24    192.0.2.1, which is fra

Type "stop iad" here, and ask again after a few seconds. "start iad" starts it again.

Ctrl-C stops everything.

`;

await runExample({
  configFile: join(import.meta.dirname, "azimuth.yaml"),
  controlPort: 8084,
  welcome: WELCOME,
});
