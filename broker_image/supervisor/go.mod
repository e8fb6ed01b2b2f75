module sluice.dev/supervisor

go 1.27.0
