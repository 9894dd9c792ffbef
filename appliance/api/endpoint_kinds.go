package api

import (
	"context"
	"net/http"
)

// These are the types of the handlers for the kinds of calls below. The parameter `request` is the request id.
type (
	declareHandler[Q, B, A any]    func(ctx context.Context, in Input[Q, B]) (A, error)
	declareActionHandler[Q, B any] func(ctx context.Context, in Input[Q, B]) error
	dryRunHandler[Q any]           func(ctx context.Context, in Input[Q, None]) error
	getHandler[A any]              func(ctx context.Context) (A, error)
	getOneHandler[A any]           func(ctx context.Context, name string) (A, error)
	getByHandler[Q, A any]         func(ctx context.Context, query Q) (A, error)
	postHandler[B, A any]          func(ctx context.Context, request string, body B) (A, error)
	postToHandler[B, A any]        func(ctx context.Context, request, name string, body B) (A, error)
	postToNestedHandler[B, A any]  func(ctx context.Context, request, outer, inner string, body B) (A, error)
	triggerHandler                 func(ctx context.Context, request string) error
	actHandler                     func(ctx context.Context, request, name string) error
	actWithHandler[B any]          func(ctx context.Context, request, name string, body B) error
)

// declare declares a call of any form. Its handler gets the whole Input.
func declare[Q, B, A any](r row) endpoint[declareHandler[Q, B, A], Q, B, A] {
	return adapt(r, func(ctx context.Context, in Input[Q, B], handler declareHandler[Q, B, A]) (A, error) {
		return handler(ctx, in)
	})
}

// declareAction is like declare, for a call that reports nothing but its success.
func declareAction[Q, B any](r row) endpoint[declareActionHandler[Q, B], Q, B, done] {
	return adapt(r, func(ctx context.Context, in Input[Q, B], handler declareActionHandler[Q, B]) (done, error) {
		return done{true}, handler(ctx, in)
	})
}

// dryRun declares a call that changes nothing. Its handler returns the error with which a change would be refused.
func dryRun[Q any](r row) endpoint[dryRunHandler[Q], Q, None, Possible] {
	return adapt(r, func(ctx context.Context, in Input[Q, None], handler dryRunHandler[Q]) (Possible, error) {
		return Possible{true}, handler(ctx, in)
	})
}

// get declares a call without input.
func get[A any](r row) endpoint[getHandler[A], None, None, A] {
	return adapt(r, func(ctx context.Context, _ Input[None, None], handler getHandler[A]) (A, error) {
		return handler(ctx)
	})
}

// getOne declares a call whose only input is the name in its path.
func getOne[A any](r row) endpoint[getOneHandler[A], None, None, A] {
	return adapt(r, func(ctx context.Context, in Input[None, None], handler getOneHandler[A]) (A, error) {
		return handler(ctx, in.Name)
	})
}

// getBy declares a call whose only input is its query.
func getBy[Q, A any](r row) endpoint[getByHandler[Q, A], Q, None, A] {
	return adapt(r, func(ctx context.Context, in Input[Q, None], handler getByHandler[Q, A]) (A, error) {
		return handler(ctx, in.Query)
	})
}

// getList declares a call that answers with a list, or with a page of it. The functions `name` and `key` return an
// entry's name, for the prefix filter, and its sort key, for pagination (see PageOf).
func getList[T any](r row, name, key func(T) string) endpoint[getHandler[[]T], Page, None, []T] {
	return adapt(r, func(ctx context.Context, in Input[Page, None], handler getHandler[[]T]) ([]T, error) {
		all, err := handler(ctx)
		if err != nil {
			return nil, err
		}

		return PageOf(in.Query, all, name, key), nil
	})
}

// post declares a call with a body.
func post[B, A any](r row) endpoint[postHandler[B, A], None, B, A] {
	return adapt(r, func(ctx context.Context, in Input[None, B], handler postHandler[B, A]) (A, error) {
		return handler(ctx, in.Request, in.Body)
	})
}

// postTo declares a call with a name in its path, and a body.
func postTo[B, A any](r row) endpoint[postToHandler[B, A], None, B, A] {
	return adapt(r, func(ctx context.Context, in Input[None, B], handler postToHandler[B, A]) (A, error) {
		return handler(ctx, in.Request, in.Name, in.Body)
	})
}

// postToNested is like postTo, for a path with two names, such as those of a volume and of its snapshot.
func postToNested[B, A any](r row) endpoint[postToNestedHandler[B, A], None, B, A] {
	return adapt(r, func(ctx context.Context, in Input[None, B], handler postToNestedHandler[B, A]) (A, error) {
		return handler(ctx, in.Request, in.Name, in.Path(r.wildcard(1)), in.Body)
	})
}

// trigger declares a change that has no input, and reports nothing but its success.
func trigger(r row) endpoint[triggerHandler, None, None, done] {
	return adapt(r, func(ctx context.Context, in Input[None, None], handler triggerHandler) (done, error) {
		return done{true}, handler(ctx, in.Request)
	})
}

// act is like trigger, for a call with a name in its path.
func act(r row) endpoint[actHandler, None, None, done] {
	return adapt(r, func(ctx context.Context, in Input[None, None], handler actHandler) (done, error) {
		return done{true}, handler(ctx, in.Request, in.Name)
	})
}

// actWith is like act, for a call with a body.
func actWith[B any](r row) endpoint[actWithHandler[B], None, B, done] {
	return adapt(r, func(ctx context.Context, in Input[None, B], handler actWithHandler[B]) (done, error) {
		return done{true}, handler(ctx, in.Request, in.Name, in.Body)
	})
}

// download declares a call that answers with a file of the given media type. The node that is asked makes the file.
func download(r row, media string) endpoint[getHandler[[]byte], None, None, rawResponse] {
	actionOf := func(s *Server, handler getHandler[[]byte]) action { return s.file(media, handler) }

	return endpoint[getHandler[[]byte], None, None, rawResponse]{row: &r, actionOf: actionOf}
}

// stream declares a call whose answer is too long to keep in memory. The function `serve` reads the request and writes
// the answer itself, on the node that is asked.
func stream[Q, B, H any](r row, media string,
	serve func(*Server, http.ResponseWriter, *http.Request, H)) endpoint[H, Q, B, rawResponse] {
	actionOf := func(s *Server, handler H) action {
		file := func(w http.ResponseWriter, req *http.Request) { serve(s, w, req, handler) }

		return action{query: typeOf[Q](), body: typeOf[B](), media: media, file: file}
	}

	return endpoint[H, Q, B, rawResponse]{row: &r, actionOf: actionOf}
}
