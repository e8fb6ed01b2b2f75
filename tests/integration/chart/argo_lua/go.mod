module sluice.dev/argo_lua

go 1.23

require github.com/yuin/gopher-lua v1.1.2
