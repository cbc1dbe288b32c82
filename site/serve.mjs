/** Serves site/dist on loopback. Like a host of static files, it answers an unknown address with 404.html. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { preview } from "vite";

const SITE = import.meta.dirname;

function notFound(base) {
  return (request, response, next) => {
    // Vite has removed the base, and has completed the address of a page that exists.
    const { pathname } = new URL(request.url, "http://site");
    const exists = (path) => existsSync(join(SITE, "dist", path));
    if (pathname.endsWith(".html") && exists(pathname)) next();
    else if (exists(`${pathname}/index.html`))
      response.writeHead(301, { location: `${base}${pathname.slice(1)}/` }).end();
    else
      response.writeHead(404, { "content-type": "text/html" }).end(readFileSync(join(SITE, "dist/404.html")));
  };
}

/** @type {(base: string, port: number) => Promise<import("vite").PreviewServer>} */
export function serve(base, port) {
  const configurePreviewServer = (server) => () => server.middlewares.use(notFound(base));
  return preview({
    root: SITE,
    base,
    configFile: false,
    appType: "mpa",
    preview: { host: "127.0.0.1", port },
    plugins: [{ name: "not-found", configurePreviewServer }],
  });
}
