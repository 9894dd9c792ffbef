// Package aio uses the kernel's asynchronous I/O, so that many reads or writes of a disk need no thread each.
package aio
