// SPDX-License-Identifier: Apache-2.0
/**
 * The entry of a separate page for trying the API. It lists every route of this server with a form,
 * built from the OpenAPI description.
 */
import { render } from "preact";
import { useState } from "preact/hooks";
import { type ApiCall, apiCall, OPENAPI_PATH } from "../../../base/common/api.ts";
import { useDocument } from "../data/documents.ts";
import { Download } from "../parts/download.tsx";
import { Search } from "../parts/form.tsx";
import { Card, Empty, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Operation, Request, type Route } from "./request.tsx";

interface Description {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

/** The description is no operation of the API that it describes. */
const DESCRIPTION: ApiCall<Description> = { method: "GET", path: OPENAPI_PATH };

function groupRoutes({ paths }: Description, find: string) {
  const routes: Route[] = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      ...operation,
      method: method.toUpperCase(),
      path,
    })),
  );

  const matching = routes.filter(({ method, path, operationId, summary }) =>
    `${method} ${path} ${operationId} ${summary}`.toLowerCase().includes(find.toLowerCase()),
  );
  return [...Map.groupBy(matching, ({ tags }) => tags.join())].sort(([a], [b]) =>
    a.localeCompare(b),
  );
}

function Requests() {
  const description = useDocument(DESCRIPTION, Infinity);
  const allowed = useDocument(apiCall("getCaller"), Infinity).data?.operations;
  const [find, setFind] = useState("");
  const actions = (
    <>
      <a href="./">Console</a>
      <Download path={OPENAPI_PATH} file="openapi.json">
        OpenAPI description
      </Download>
      <Search label="Find a request" value={find} onSearch={setFind} />
    </>
  );

  const renderGroups = (openApi: Description) => {
    const groups = groupRoutes(openApi, find);
    if (groups.length === 0) return <Empty>No request matches.</Empty>;
    return groups.map(([tag, routes]) => (
      <Card key={tag} title={tag}>
        <div>
          {routes.map((route) => (
            <Request
              key={route.operationId}
              route={route}
              isAllowed={allowed?.includes(route.operationId) !== false}
            />
          ))}
        </div>
      </Card>
    ));
  };

  return (
    <main class="requests">
      <View title="API" actions={actions}>
        <p class="soft">
          Requests go to this server, with your role. Any method other than GET can change it.
        </p>
        <Await of={description}>{renderGroups}</Await>
      </View>
    </main>
  );
}

render(<Requests />, document.getElementById("root")!);
