// SPDX-License-Identifier: Apache-2.0
/** The table of API routes, from the OpenAPI document, so that it cannot miss one. */
import { openApiDocument } from "../../src/app/api/openapi.ts";

interface Operation {
  readonly summary: string;
  readonly security: readonly { readonly token?: readonly string[] }[];
}

const HEAD = `<!-- Generated from the routes of the API by scripts/gen.ts. Not edited. -->

# API routes

[HTTP API](../../api.md) has examples, and the [OpenAPI description](openapi.json) has all parameters and replies. The
[role](../../api.md#roles) is the lowest one that may use the route.

| Method | Path | Role | Purpose |
|---|---|---|---|
`;

export function files(): Record<string, string> {
  const paths = openApiDocument().paths as Record<string, Record<string, Operation>>;
  const rows = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { summary, security }]) => {
      const role = security.flatMap(({ token = [] }) => token).join(", ");
      return `| ${method.toUpperCase()} | \`${path}\` | ${role} | ${summary} |\n`;
    }),
  );
  return { "docs/reference/gen/routes.md": HEAD + rows.join("") };
}
