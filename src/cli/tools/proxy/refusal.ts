/** An answer of the proxy's own, in the form of the nodes' errors. */
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";

export class ProxyRefusal {
  readonly status: number;
  readonly code: ErrorCode;
  readonly message: string;

  constructor(status: number, code: ErrorCode, message: string) {
    this.status = status;
    this.code = code;
    this.message = message;
  }

  get body(): Buffer {
    const { code, message } = this;
    return Buffer.from(`${JSON.stringify({ error: { code, message, definite: ERRORS[code].definite } })}\n`);
  }
}

export const badRequest = (message: string, status = 400): ProxyRefusal =>
  new ProxyRefusal(status, "bad-request", message);
