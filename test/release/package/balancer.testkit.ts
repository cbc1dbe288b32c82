/** A load balancer without stickiness. Like nginx with `http_404`, it asks the next server for a file that one lacks. */
import { createServer, type IncomingMessage, request as send, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";

const HOST = "127.0.0.1";
/** Either end may hang up at any time, and `pipeline` then closes the other. */
const hangUp = (): void => undefined;

export class Balancer {
  /** The servers that get new requests. Open connections stay where they are. */
  ports: readonly number[] = [];
  #turn = 0;
  readonly server = createServer((request, response) => this.#forward(request, response, this.#inTurn())).on(
    "upgrade",
    ({ url, headers }, socket) => {
      const upstream = connect(this.#inTurn()[0]!, HOST);
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
      upstream.write(`GET ${url} HTTP/1.1\r\n${lines.join("")}\r\n`);
      pipeline(socket, upstream, socket, hangUp);
    },
  );

  /** By the golden ratio, since plain turns could fall into step with a page's requests. */
  #inTurn(): number[] {
    const first = Math.floor(((this.#turn++ * 0.618) % 1) * this.ports.length);
    return [...this.ports.slice(first), ...this.ports.slice(0, first)];
  }

  #forward(request: IncomingMessage, response: ServerResponse, [port, ...others]: readonly number[]): void {
    const { method, url: path, headers } = request;
    const upstream = send({ host: HOST, port, method, path, headers, agent: false }, (answer) => {
      if (answer.statusCode === 404 && method === "GET" && others.length > 0) {
        answer.resume();
        this.#forward(request, response, others);
      } else if (response.destroyed) answer.destroy();
      else pipeline(answer, response.writeHead(answer.statusCode!, answer.headers), hangUp);
    }).on("error", () => response.destroy());
    if (method === "GET") upstream.end();
    else request.pipe(upstream);
  }
}
