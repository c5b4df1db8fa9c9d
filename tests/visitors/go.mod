// The clients of the Ingress bench, and the application that they keep connections to.
module ferrolb.io/tests/visitors

go 1.27.0

require github.com/gorilla/websocket v1.5.3
