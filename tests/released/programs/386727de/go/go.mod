module program

go 1.23

require tenure v0.0.0

replace tenure => ../../../../../clients/go
